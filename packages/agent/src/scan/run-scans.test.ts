import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import { describe, expect, it } from 'vitest';
import { createScans } from './run-scans.ts';
import { isHeld, type SearchRequest, type SearchResult } from './search.ts';

const token = (version: number) => ({ version, value: new SecretBytes('token', utf8(`token-${version}`)) });
const assignment = {
  secret: 'fleet',
  accept: [token(2), token(1)],
  refuse: [token(0)],
  send: 2,
} as unknown as Assignment;
const master = { secret: 'master', accept: [{ version: 1, value: { keys: {} } }], send: 1 } as unknown as Assignment;
const held = new Map([
  ['fleet', assignment],
  ['master', master],
]);
const copy = (version: number) => ({ secret: 'fleet', version, place: `/etc/${version}` });

function setup(result: Partial<SearchResult> = {}, excludedAfter = (_searches: number) => ['/state/'], searchMs = 0) {
  const clock = new FakeClock();
  const requests: SearchRequest[] = [];
  const lines: string[] = [];
  const note = (message: string, fields?: object) => lines.push(JSON.stringify([message, fields]));
  const search = async (request: SearchRequest) => {
    requests.push(request);
    if (searchMs > 0) await clock.sleep(searchMs);
    return { copies: [], more: 0, unread: 0, skipped: [], isComplete: true, ...result };
  };
  const log = { debug: note, info: note, warn: note, error: note };
  const places = async () => ({ paths: ['/etc'], excluded: excludedAfter(requests.length) });
  const scans = createScans({ clock, log, search, places }, new AbortController().signal);
  const hold = async (asked: number | undefined, assignments = held) => {
    scans.hold(asked, assignments);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { clock, requests, lines, scans, hold };
}

describe('a search of the host', () => {
  it('reports hashes apart from copies', async () => {
    const hashed = { ...copy(1), hash: 'bcrypt' };
    const { hold, scans } = setup({ copies: [hashed, copy(2)] });
    await hold(7);
    expect(scans.report()).toMatchObject({ copies: [copy(2)], hashes: [hashed] });
  });

  it.each([
    [1, () => ['/state/']],
    [2, (searches: number) => (searches > 0 ? ['/etc/1'] : [])],
    [3, (searches: number) => [`/etc/${searches}`]],
  ])('takes %d attempts, depending on the files that are connected meanwhile', async (attempts, excludedAfter) => {
    const { hold, requests } = setup({ copies: [copy(1)] }, excludedAfter);
    await hold(7);
    expect(requests).toHaveLength(attempts);
  });

  it('happens when the hub asks, for each shared token that the host accepts or refuses', async () => {
    const { requests, hold, scans } = setup();
    await hold(undefined);
    expect(requests).toEqual([]);
    await hold(7);
    expect(requests).toHaveLength(1);
    expect(requests[0]).toMatchObject({ paths: ['/etc'], excluded: ['/state/'] });
    expect(requests[0]?.tokens.map((one) => [one.version, isHeld(one) && one.text, one.use])).toEqual([
      [2, 'token-2', 'sent'],
      [1, 'token-1', 'outgoing'],
      [0, 'token-0', 'disabled'],
    ]);
    expect(scans.report()).toEqual({ id: 7, copies: [], more: 0, unread: 0, skipped: [], isComplete: true });
  });

  it('also satisfies earlier requests, and repeats only after a pause', async () => {
    const { clock, requests, hold, scans } = setup();
    await hold(7);
    await hold(6);
    await hold(8);
    expect(requests).toHaveLength(1);
    await clock.advance(limits.scanPauseMs);
    await hold(7);
    expect(requests).toHaveLength(1);
    await hold(8);
    expect(requests).toHaveLength(2);
    expect(scans.report()?.id).toBe(8);
  });

  it.each([
    ['the same tokens', held, 1_000],
    ['other tokens', new Map([['fleet', { ...assignment, refuse: [] }]]), limits.scanPauseMs],
  ])('asks for a heartbeat when the pause before a search for %s is over', async (_name, assignments, pauseMs) => {
    const { clock, requests, hold, scans } = setup({}, undefined, 60_000);
    await hold(7);
    await clock.advance(60_000);
    expect(scans.reports.news().aborted).toBe(true);
    const news = scans.reports.news();
    await hold(8, assignments);
    await clock.advance(pauseMs - 1);
    await hold(8, assignments);
    expect([requests.length, news.aborted]).toEqual([1, false]);
    await clock.advance(1);
    await hold(8, assignments);
    expect([requests.length, news.aborted]).toEqual([2, true]);
  });

  it('lists copies of the outgoing version first, and of the sent version last', async () => {
    const { hold, scans } = setup({ copies: [copy(2), copy(0), copy(1), copy(2), copy(0)] });
    await hold(1);
    expect(scans.report()?.copies.map(({ version }) => version)).toEqual([1, 0, 0, 2, 2]);
  });

  it('logs neither tokens nor paths', async () => {
    const { hold, lines } = setup({ copies: [copy(1)] });
    await hold(1);
    expect(lines).toHaveLength(1);
    expect(lines[0]).toContain('"copies":1');
    expect(lines[0]).not.toMatch(/token-\d|etc/);
  });
});
