import fc from 'fast-check';
import { expect, it } from 'vitest';
import { CLAIM_IDS, CLAIMS_END, type Claim, decodeClaim, encodeClaim, NO_ANSWER } from './claims.ts';
import { evaluateProcesses } from './evaluate-processes.ts';
import { fromPlaceClaims, toPlaceClaims } from './port-claims.ts';

it('reads each claim back from an even offset', () => {
  const claims = fc.record({
    kind: fc.constantFrom('holds', 'failed', 'tracks'),
    version: fc.nat(2 ** 26 - 1),
    id: fc.nat(CLAIM_IDS - 1),
    detail: fc.nat(NO_ANSWER),
  });
  fc.assert(
    fc.property(claims, (claim) => {
      const offset = encodeClaim(claim);
      expect([decodeClaim(offset), offset % 2n, offset < CLAIMS_END]).toEqual([claim, 0n, true]);
    }),
  );
});

it.each([
  'order',
  'declines',
  'shares',
  'drops',
  'unread',
  'keeps',
  'bypassed',
  'signs',
  'place',
  'tls',
  'not_http',
] as const)('hides %s from an agent of 0.4.0', (kind) => {
  const isKnownThere = (offset: bigint) => BigInt.asUintN(4, offset >> 58n) < 9n;
  const sent = { kind, version: 3, id: 65_535, detail: 0 };
  const offset = encodeClaim(sent);
  expect([decodeClaim(offset), offset < CLAIMS_END, isKnownThere(offset)]).toEqual([sent, true, false]);
  expect(isKnownThere(encodeClaim({ ...sent, kind: 'misplaced' }))).toBe(true);
});

it.each(['the query', 'the name of a Basic user', `the header ${'z'.repeat(24)}`])(
  'passes on the place %s',
  (place) => {
    const claims = toPlaceClaims(80, place).flatMap((one) => decodeClaim(encodeClaim(one)) ?? []);
    expect(fromPlaceClaims(80, [...toPlaceClaims(81, 'the path'), ...claims.toReversed()])).toBe(place);
    for (const partial of [claims.slice(1), claims.slice(0, -1), [...claims, ...toPlaceClaims(80, 'a header')]])
      expect(fromPlaceClaims(80, partial)).toBeUndefined();
  },
);

it('ignores a kind of a later release', () => {
  expect(decodeClaim((15n << 58n) | (511n << 23n))).toBeUndefined();
});

const claim = (kind: Claim['kind'], version: number, id = 7): Claim => ({ kind, version, id });

it.each([
  [[], false, undefined],
  [[claim('holds', 3)], false, undefined],
  [[claim('holds', 2)], true, 'run_process_running'],
  [[claim('holds', 2), claim('restarts', 2)], true, undefined],
  [[claim('holds', 2), claim('restarts', 2, 8)], true, 'run_process_running'],
  [[claim('holds', 2), claim('holds', 3), claim('restarts', 3)], true, 'run_process_running'],
  [[claim('holds', 1), claim('holds', 2)], true, 'run_version_retired'],
  [[claim('holds', 2), claim('restarts', 2), claim('failed', 3)], true, 'run_restart_failed'],
  [[claim('holds', 3), claim('refused', 3)], false, 'run_token_refused'],
  [[claim('holds', 3), claim('failed', 4)], false, undefined],
])('judges %j on a host that sends version 3', (claims, isBehind, problem) => {
  const verdict = evaluateProcesses(claims, 3, [3, 2]);
  expect([verdict.isBehind, verdict.problem]).toEqual([isBehind, problem]);
});
