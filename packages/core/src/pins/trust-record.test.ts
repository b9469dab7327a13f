import { describe, expect, it } from 'vitest';
import { noCredentials } from './recorded-credentials.ts';
import {
  decideRestoredHost,
  emptyTrustRecord,
  findLostDeadline,
  isOutdatedHost,
  lowestIncarnation,
  recordEnabled,
  recordResumed,
  recordSessions,
  recordTrust,
  refusalAt,
  type TrustSeen,
} from './trust-record.ts';

const seen = (changes: Partial<TrustSeen>): TrustSeen => ({
  ...noCredentials,
  changes: 1,
  hosts: [],
  operatorTokens: [],
  versions: [],
  ...changes,
});
const host = (status: TrustSeen['hosts'][number]['status'], incarnation: number) => ({
  id: 'web-1',
  status,
  incarnation,
});
const version = (number: number, digest: string, refused: TrustSeen['versions'][number]['refused']) => {
  return { secret: 'fleet', version: number, digest, refused };
};

describe('the trust record', () => {
  it('moves an expiry later only after the version was enabled again', () => {
    const until = (expiresAtMs?: number) =>
      seen({ versions: [{ ...version(1, 'aa', null), ...(expiresAtMs && { expiresAtMs }) }] });
    const refusals = (record: typeof first) => [9, 10, 20].map((nowMs) => refusalAt(record.versions.get('aa'), nowMs));
    const first = recordTrust(emptyTrustRecord, until(10));
    expect(refusals(recordTrust(first, until(20)))).toEqual([null, 'disabled', 'disabled']);
    expect(refusals(recordTrust(first, until()))).toEqual([null, 'disabled', 'disabled']);
    expect(refusals(recordTrust(recordEnabled(first, 'aa'), until(20)))).toEqual([null, null, 'disabled']);
  });

  it.each([
    [{}, {}, undefined],
    [{ expiresAtMs: 10 }, {}, 10],
    [{ expiresAtMs: 10 }, { expiresAtMs: 10 }, undefined],
    [{ expiresAtMs: 10 }, { plannedDeadlineMs: 90 }, 10],
    [{ expiresAtMs: 10 }, { refused: 'disabled' }, undefined],
    [{ plannedDeadlineMs: 10 }, {}, 50],
    [{ plannedDeadlineMs: 60 }, { plannedDeadlineMs: 90 }, 60],
    [{ plannedDeadlineMs: 10 }, { plannedDeadlineMs: 40 }, undefined],
  ] as const)('with %j, and %j in the database, has the lost deadline %s', (recorded, stored, untilMs) => {
    const base = version(1, 'aa', null);
    expect(findLostDeadline({ ...base, ...recorded }, { ...base, ...stored }, 50)).toBe(untilMs);
  });

  it.each([
    ['active', 2, 'active', 2, false],
    ['active', 2, 'active', 3, false],
    ['active', 2, 'evicted', 1, true],
    ['evicted', 2, 'invited', 1, true],
    ['evicted', 2, 'suspended', 1, true],
    ['suspended', 2, 'suspended', 2, false],
    ['suspended', 2, 'suspended', 1, true],
    ['suspended', 2, 'active', 2, true],
  ] as const)(
    'after %s in incarnation %i, takes a row with %s in %i as outdated: %s',
    (was, at, status, incarnation, is) => {
      const record = recordTrust(emptyTrustRecord, seen({ hosts: [host(was, at)] }));
      expect(isOutdatedHost(record, host(status, incarnation))).toBe(is);
    },
  );

  it.each([
    ['active', 3, 3],
    ['invited', 1, 1],
    ['evicted', 3, 3],
    ['suspended', 3, 4],
    ['removed', 3, 4],
  ] as const)('accepts a host that is %s in incarnation %d from incarnation %d on', (status, incarnation, lowest) => {
    expect(lowestIncarnation({ status, incarnation })).toBe(lowest);
  });

  it('keeps a ban that is missing in an older database', () => {
    const evicted = recordTrust(emptyTrustRecord, seen({ hosts: [host('evicted', 2)] }));
    expect(recordTrust(evicted, seen({ hosts: [host('active', 1)] })).lowestIncarnations.get('web-1')).toBe(2);
    expect(recordTrust(evicted, seen({ hosts: [host('active', 3)] })).lowestIncarnations.get('web-1')).toBe(3);
  });

  it('accepts a suspended host when it is resumed, but no earlier incarnation', () => {
    const suspended = recordTrust(emptyTrustRecord, seen({ hosts: [host('suspended', 2)] }));
    expect(suspended.lowestIncarnations.get('web-1')).toBe(3);
    expect(recordResumed(suspended, 'web-1', 2).lowestIncarnations.get('web-1')).toBe(2);
    expect(recordResumed(suspended, 'web-1', 1).lowestIncarnations.get('web-1')).toBe(3);
  });

  it('keeps refusing a version, until an operator enables it, and forever if it was destroyed', () => {
    const known = recordTrust(emptyTrustRecord, seen({ versions: [version(1, 'aa', null), version(2, 'bb', null)] }));
    const refused = (record: typeof known) => [...record.versions.values()].map((recorded) => recorded.refused);
    expect(refused(known)).toEqual([null, null]);
    const disabled = recordTrust(known, seen({ versions: [version(1, 'aa', 'disabled')] }));
    expect(refused(disabled)).toEqual(['disabled', null]);
    const older = seen({ versions: [version(1, 'aa', null)] });
    expect(refused(recordTrust(disabled, older))).toEqual(['disabled', null]);
    expect(refused(recordTrust(recordEnabled(disabled, 'aa'), older))).toEqual([null, null]);
    const destroyed = recordTrust(disabled, seen({ versions: [version(1, 'aa', 'destroyed')] }));
    expect(refused(recordEnabled(destroyed, 'aa'))).toEqual(['destroyed', null]);
    const copy = seen({ versions: [version(1, 'aa', 'disabled')] });
    expect(refused(recordTrust(destroyed, copy))).toEqual(['destroyed', null]);
  });

  it('revokes an operator token that has left the database, even if it comes back', () => {
    const record = [['aa', 'bb'], ['bb'], ['aa', 'bb', 'cc']].reduce(
      (before, operatorTokens) => recordTrust(before, seen({ operatorTokens })),
      emptyTrustRecord,
    );
    expect(Object.fromEntries(record.operatorTokens)).toEqual({ aa: 'revoked', bb: 'valid', cc: 'valid' });
  });

  it.each([
    [[], host('active', 1), null],
    [[host('evicted', 3)], host('evicted', 2), null],
    [[host('evicted', 2)], host('active', 1), 'evict'],
    [[host('suspended', 1), host('suspended', 1)], host('suspended', 1), null],
    [[host('suspended', 1), host('active', 1)], host('active', 1), 'suspend'],
    [[host('suspended', 1)], host('invited', 1), 'evict'],
    [[host('suspended', 2)], host('suspended', 1), 'evict'],
    [[host('suspended', 1), host('removed', 1)], host('suspended', 1), 'evict'],
    [[host('suspended', 1), host('active', 2)], host('suspended', 1), 'evict'],
    [[host('suspended', 1), host('evicted', 2), host('suspended', 1)], host('suspended', 1), 'evict'],
  ])('after %j, decides for the restored host %j: %s', (hosts, restored, action) => {
    expect(decideRestoredHost(recordTrust(emptyTrustRecord, seen({ hosts })), restored)).toBe(action);
  });

  it('has no entry for a host in its first incarnation', () => {
    expect(recordTrust(emptyTrustRecord, seen({ hosts: [host('active', 1)] })).lowestIncarnations.size).toBe(0);
  });
});

it.each<[string, string[], number, boolean | undefined]>([
  ['stays in the database', ['a', 'ab'], 9, false],
  ['has left the database', ['ab', 'b'], 9, true],
  ['has left and is put back', ['a', '', 'a'], 9, true],
  ['has ended and expired', ['a', ''], 10, undefined],
])('records a session that %s', (_what, reads, nowMs, hasEnded) => {
  const rowsOf = (digests: string) => [...digests].map((digest) => ({ digest, expiresAtMs: 10 }));
  const record = reads.reduce((before, digests) => recordSessions(before, rowsOf(digests), nowMs), emptyTrustRecord);
  expect(record.sessions?.find(({ digest }) => digest === 'a')?.hasEnded).toBe(hasEnded);
});
