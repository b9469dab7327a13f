import { describe, expect, it } from 'vitest';
import { detailsOf, refusalWithHosts } from '../../refusal.fixture.ts';
import type { MasterVersion } from '../model/master-versions.ts';
import { invitedHost, masterVersions, now, registeredHost } from '../model/registry.fixture.ts';
import type { RegisteredHost } from '../model/registry.ts';
import { decideDeadline, decideRetire } from './retire.ts';
import { sweepRegistry } from './sweep.ts';

const open = masterVersions(now + 1_000);
const closed = masterVersions(now);
const good = registeredHost('agent-1');
const behind = registeredHost('agent-2', { provenVersion: 1 });

describe('retiring', () => {
  interface Flags {
    readonly now?: boolean;
    readonly exclude?: readonly string[];
    readonly excluded?: readonly string[];
  }
  const retire = (hosts: readonly RegisteredHost[], rows: readonly MasterVersion[], flags: Flags = {}) =>
    decideRetire({ now: false, exclude: [], excluded: [], ...flags }, sweepRegistry(hosts, rows, now));
  const refusal = (...args: Parameters<typeof retire>) => refusalWithHosts(() => retire(...args));

  it('destroys the previous version after its deadline, and names the hosts that it cuts off', () => {
    expect(retire([good, behind], closed)).toEqual({ destroys: 1, excluded: [], stranded: ['agent-2'] });
    expect(refusal([], closed)).toBe('accepted');
  });

  it('is refused before the deadline, unless --now is given', () => {
    expect(refusal([good], open)).toBe('window_open');
    expect(detailsOf(() => retire([good], open))).toEqual({ untilMs: now + 1_000 });
    expect(retire([good], open, { now: true })).toEqual({ destroys: 1, excluded: [], stranded: [] });
  });

  it.each([
    ['with the old version', behind],
    ['with an unknown version', registeredHost('agent-2', { provenVersion: null })],
    ['without a pinned key', registeredHost('agent-2', { pin: 'none' })],
    ['that has not joined', invitedHost('agent-2')],
    ['sending the old version again', registeredHost('agent-2', { sendsOld: true })],
  ])('--now is refused for a host %s, unless it is excluded', (_what, host) => {
    expect(refusal([good, host], open, { now: true })).toBe('would_strand agent-2');
    expect(retire([good, host], open, { now: true, exclude: ['agent-2'] })).toMatchObject({
      excluded: ['agent-2'],
      stranded: ['agent-2'],
    });
    expect(refusal([good, host], open, { now: true, excluded: ['agent-2'] })).toBe('accepted');
    expect(refusal([good, host], open, { now: true, exclude: ['agent-1'] })).toBe('would_strand agent-2');
  });

  it('--now ignores callers with a leaked version', () => {
    const attacker = registeredHost('agent-2', { sendsOld: true });
    expect(refusal([good, attacker], masterVersions(now + 1_000, true), { now: true })).toBe('accepted');
  });

  it('is refused for an empty registry, without a previous version, and for unknown names', () => {
    expect(refusal([], open, { now: true })).toBe('empty_registry');
    expect(refusal([good], [], { now: true })).toBe('no_previous_version');
    expect(refusal([good], open, { now: true, exclude: ['agent-9', 'agent-8'] })).toBe(
      'exclude_unknown agent-8 agent-9',
    );
  });
});

describe('setting a deadline', () => {
  const setDeadline = (
    hosts: readonly RegisteredHost[],
    rows: readonly MasterVersion[],
    untilMs: number,
    exclude: readonly string[] = [],
  ) => decideDeadline({ untilMs, exclude, excluded: [], heartbeatMs: 10 }, sweepRegistry(hosts, rows, now), now);
  const refusal = (...args: Parameters<typeof setDeadline>) => refusalWithHosts(() => setDeadline(...args));

  it('is never before the current time', () => {
    expect(setDeadline([good], open, now + 5)).toEqual({ verifyUntilMs: now + 5, excluded: [], stranded: [] });
    expect(setDeadline([good], open, now - 5).verifyUntilMs).toBe(now);
  });

  it.each([now + 1_000, now + 1_001, Number.POSITIVE_INFINITY, Number.NaN])(
    'cannot be later than before: %d',
    (untilMs) => {
      expect(refusal([good], open, untilMs)).toBe('window_not_shortened');
      expect(detailsOf(() => setDeadline([good], open, untilMs))).toEqual({ untilMs: now + 1_000 });
    },
  );

  it('is refused if the existing deadline has already passed', () => {
    expect(refusal([good], closed, now + 5)).toBe('window_not_shortened');
    expect(refusal([good], closed, now - 5)).toBe('window_not_shortened');
    expect(refusal([good], [], now + 5)).toBe('no_previous_version');
  });

  it('needs --exclude for hosts that have not switched, including invited ones', () => {
    const hosts = [good, behind, invitedHost('agent-3')];
    const long = masterVersions(now + 9_000);
    expect(refusal(hosts, long, now + 2_000)).toBe('would_strand agent-2 agent-3');
    expect(refusal(hosts, long, now + 2_000, ['agent-2'])).toBe('would_strand agent-3');
    expect(setDeadline(hosts, long, now + 5, ['agent-2', 'agent-3']).stranded).toEqual(['agent-2', 'agent-3']);
  });

  it('is refused if other hosts could not switch in time', () => {
    const hosts = [good, behind];
    const long = masterVersions(now + 9_000);
    expect(refusal(hosts, long, now + 1_999)).toBe('window_out_of_bounds agent-2');
    expect(detailsOf(() => setDeadline(hosts, long, now + 1_999))).toMatchObject({ minMs: 2_000 });
    expect(refusal(hosts, long, now + 1_999, ['agent-2'])).toBe('accepted');
    expect(refusal([good], long, now + 1_999)).toBe('accepted');
  });
});
