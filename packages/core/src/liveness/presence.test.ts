import { expect, it } from 'vitest';
import { hasMissedHeartbeats, isAuthFailing, livenessOf, mustWitness, settledUntilMs } from './presence.ts';

// In seconds. The hub started at 100, and the interval is 10.
it.each([
  ['a healthy host', 200, null, 230, 'fresh', false],
  ['a silent host', 200, null, 231, 'stale', false],
  ['the first window of the hub', null, null, 130, 'unconfirmed', false],
  ['after the first window', null, null, 131, 'stale', false],
  ['a forged heartbeat between real ones', 200, 205, 220, 'fresh', false],
  ['a forged heartbeat right after the start', null, 101, 120, 'unconfirmed', false],
  ['only refusals for two intervals', 200, 210, 221, 'fresh', true],
  ['only refusals since the start', null, 101, 121, 'unconfirmed', true],
  ['a refusal that the host recovered from', 200, 199, 240, 'stale', false],
  ['an agent in its backoff', 200, 300, 480, 'stale', true],
  ['an agent that stopped trying', 200, 300, 481, 'stale', false],
])('%s', (_, seen, refused, now, liveness, isFailing) => {
  const host = {
    seenMonotonic: seen && seen * 1_000,
    refusedMonotonic: refused && refused * 1_000,
    intervalMs: 10_000,
    witness: null,
  };
  expect(livenessOf(host, 100_000, now * 1_000)).toBe(liveness);
  expect(isAuthFailing(host, 100_000, now * 1_000)).toBe(isFailing);
});

// The witness counts as running until 300.
it.each([
  ['a running witness', 100, null, 300, 'fresh', false],
  ['a running witness, and a heartbeat here', 299, null, 300, 'fresh', false],
  ['a witness that cannot be checked', 100, null, 900, 'unconfirmed', false],
  ['the window after a witness has failed', 100, 260, 290, 'unconfirmed', false],
  ['after that window', 100, 260, 291, 'stale', false],
  ['a heartbeat after the failure', 270, 260, 292, 'fresh', true],
  ['heartbeats that have stopped', 270, 260, 293, 'fresh', false],
])('%s', (_, seen, lost, now, liveness, isWitness) => {
  const witness = { id: 'a', currentUntilMs: 300_000, lostAtMs: lost && lost * 1_000 };
  const host = { seenMonotonic: seen * 1_000, refusedMonotonic: null, intervalMs: 10_000, witness };
  expect(livenessOf(host, 100_000, now * 1_000)).toBe(liveness);
  expect(mustWitness(host, now * 1_000)).toBe(isWitness);
});

it.each([100, 7_000, 10_000, 60_000, 600_000])(
  'a host with an interval of %i ms is settled for a while',
  (intervalMs) => {
    const host = { seenMonotonic: 5_000, refusedMonotonic: 5_001, intervalMs, witness: null };
    const untilMs = settledUntilMs(host);
    expect(untilMs).toBeGreaterThan(5_000 + intervalMs);
    expect(mustWitness(host, untilMs - 1)).toBe(true);
    expect(isAuthFailing({ ...host, refusedMonotonic: untilMs - 1 }, 0, untilMs - 1)).toBe(false);
    expect(isAuthFailing({ ...host, refusedMonotonic: untilMs - 1 }, 0, untilMs + 1)).toBe(true);
  },
);

it.each([
  ['a late heartbeat', 5_000, null, false],
  ['two missed heartbeats', 5_001, null, true],
  ['a host that talks to another replica', 60_000, { id: 'b', currentUntilMs: 60_000, lostAtMs: null }, false],
])('missed heartbeats: %s', (_, nowMs, witness, hasMissed) => {
  const host = { seenMonotonic: 0, refusedMonotonic: null, intervalMs: 1_000, witness };
  expect(hasMissedHeartbeats(host, nowMs)).toBe(hasMissed);
});
