import { describe, expect, it } from 'vitest';
import { type Caller, callerKey, callersBehind, latestCallers } from './callers.ts';

const limits = { most: 3, networkOf: (address: string) => address.slice(0, 4) };
const caller = (address: string, version: number, atMs: number): Caller => ({
  address,
  userAgent: 'cron/1',
  host: null,
  verifier: 'web-1/api',
  version,
  atMs,
});
const behind = (callers: readonly Caller[]) => callersBehind(callers, 1, limits).map(({ address }) => address);

describe('callers behind', () => {
  it('are those that sent the retiring version last, newest first', () => {
    expect(behind([caller('10.1', 1, 5), caller('10.2', 2, 9), caller('10.3', 1, 7)])).toEqual(['10.3', '10.1']);
  });

  it('exclude probes of a host that did not have the new version yet', () => {
    const named = (userAgent: string) => behind([{ ...caller('10.1', 1, 5), userAgent }]);
    expect([named('rollcall-probe/unverified'), named('rollcall-probe/x')]).toEqual([[], ['10.1']]);
  });

  it('include one of each network, however many callers another network has', () => {
    const flood = Array.from({ length: 9 }, (_, n) => caller(`10.1.${n}`, 1, 100 + n));
    expect(behind([...flood, caller('10.2', 1, 1)])).toEqual(['10.1.8', '10.1.7', '10.2']);
  });
});

describe('the latest callers', () => {
  it('have their last use only, newest first', () => {
    const last = caller('10.1', 2, 9);
    const other = caller('10.2', 1, 7);
    expect(latestCallers([other, last, caller('10.1', 1, 5)], 3)).toEqual([last, other]);
  });

  it('include those of each host, however many callers and services another host reports', () => {
    const flood = Array.from({ length: 9 }, (_, n) => ({ ...caller(`10.${n}`, 1, 100 + n), verifier: `bad/api-${n}` }));
    const found = latestCallers([...flood, caller('192.0', 1, 1)], 3);
    expect(found.map(({ address }) => address)).toEqual(['10.8', '10.7', '192.0']);
  });

  it('keep a caller that another host also reports and then displaces', () => {
    const real = caller('192.0', 1, 1);
    const claimed = latestCallers(
      [real, { ...real, verifier: 'bad/a', atMs: 2 }, { ...real, verifier: 'bad/b', atMs: 3 }],
      3,
    );
    const flood = Array.from({ length: 9 }, (_, n) => ({ ...caller(`10.${n}`, 1, 100 + n), verifier: 'bad/a' }));
    expect(latestCallers([...claimed, ...flood], 3)).toContain(real);
  });

  it('have at most two rows for a caller of many hosts', () => {
    const uses = [1, 2, 3].map((n) => ({ ...caller('10.1', 1, n), verifier: `web-${n}/api` }));
    expect(latestCallers(uses, 3).map(({ verifier }) => verifier)).toEqual(['web-3/api', 'web-2/api']);
  });
});

it('a caller is identified by host, address and user agent, not by verifier', () => {
  const one = caller('10.1', 1, 5);
  const elsewhere: Caller = { ...one, verifier: 'web-2/api', atMs: 6, version: 2 };
  expect(callerKey(elsewhere)).toBe(callerKey(one));
  for (const change of [{ host: 'a' }, { address: '10.2' }, { userAgent: 'cron/2' }]) {
    expect(callerKey({ ...one, ...change })).not.toBe(callerKey(one));
  }
});
