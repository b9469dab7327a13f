import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { signStatement } from '@rollcall/core/seal';
import type { Authority } from '@rollcall/x509';
import { expect, it } from 'vitest';
import { durableState, hubKey, strangerKey } from '../fleet.fixture.ts';
import { applyStatements } from '../hub/apply-statements.ts';
import { parseTrustBundle } from '../hub/hub-answers.ts';
import { makeAuthority } from '../hub/tls-hub.fixture.ts';
import { awaitingHeartbeat, DrivenAgent, heartbeatAnswer } from '../loop/driven.fixture.ts';
import { encodeDurableState, parseDurableState } from '../state/durable-state.ts';

const first = makeAuthority();
const second = makeAuthority();

function statement(
  id: string,
  { certificateDer }: Pick<Authority, 'certificateDer'>,
  minute: number,
  signer = hubKey,
  sequence = 2,
) {
  const keys = [{ use: 'x509-svid', x5c: [Buffer.from(certificateDer).toString('base64')] }];
  const body = { id, bundle: { keys, spiffe_sequence: sequence }, issuer: encodeBase64url(certificateDer) };
  return signStatement({
    kind: 'trust-bundle',
    epoch: 1,
    time: `2026-03-01T12:0${minute}:00.000Z`,
    body,
    hubKey: signer,
  });
}

const before = applyStatements(durableState(), new Map(), [statement('a', first, 1)]);

it.each([
  ['from another signer', statement('b', second, 2, strangerKey)],
  ['from a replica that is behind', statement('b', second, 2, hubKey, 1)],
  ['that is replayed', statement('b', second, 0)],
  ['with a root that is no certificate', statement('b', { certificateDer: Uint8Array.of(1) }, 2)],
  ['with an id that a heartbeat cannot carry', statement('b b', second, 2)],
])('keeps its roots after a bundle %s', (_, bad) => {
  expect(applyStatements(before.next, before.seen, [bad]).next.roots).toEqual([first.certificateDer]);
  const { next } = applyStatements(before.next, before.seen, [statement('b', second, 2)]);
  expect(parseDurableState(encodeDurableState(next))).toMatchObject({
    roots: [second.certificateDer],
    bundle: { id: 'b' },
  });
});

it('applies the same bundle again only after a failed write', () => {
  expect(applyStatements(durableState(), before.seen, [statement('a', first, 1)]).next.bundle?.id).toBe('a');
  expect(applyStatements(before.next, before.seen, [statement('a', first, 1)]).next).toBe(before.next);
});

it('after a join has dropped the bundle, applies it again even if the hub’s time has gone back', () => {
  expect(applyStatements(durableState(), before.seen, [statement('a', first, 0)]).next.bundle?.id).toBe('a');
  const earlierBundle = statement('z', second, 0, hubKey, 1);
  expect(applyStatements(durableState(), before.seen, [earlierBundle]).next.bundle).toBeUndefined();
});

it('asks for the bundle again after the hub key was replaced, and compares more than its id', () => {
  expect(awaitingHeartbeat(before.next).heartbeat.bundle).toBe('a');
  expect(awaitingHeartbeat({ ...before.next, hubKeySerial: 4 }).heartbeat.bundle).toBe('');
  expect(applyStatements(before.next, before.seen, [statement('a', second, 2)]).next.roots).toEqual([
    second.certificateDer,
  ]);
});

it.each([
  ['without the signed time', undefined, 'post_heartbeat'],
  ['that the hub has replaced', 'b', 'post_heartbeat'],
  ['that the hub confirms', 'a', 'persist'],
])('after a join, an unverified server sends a bundle %s', (_, current, effect) => {
  const agent = new DrivenAgent(durableState({ roots: [second.certificateDer] }));
  agent.skipsTime = false;
  const { nonce } = JSON.parse(Buffer.from(agent.wake().request.body ?? []).toString()) as { nonce: string };
  const time = new Date(agent.wallMs).toISOString();
  const signedTime =
    current && signStatement({ kind: 'time', epoch: 1, time, hubKey, body: { nonce, bundle: current } });
  expect(agent.answer({ signedTime, statements: [statement('a', first, 1)] }).effect.type).toBe(effect);
});

it('trusts a new root even if the disk is full, but reports it only once it is stored', () => {
  const agent = awaitingHeartbeat(before.next).answer({
    ...heartbeatAnswer(),
    statements: [statement('b', second, 2)],
  });
  agent.on({ type: 'persist_failed', code: 'disk_full', cause: '' }).wake();
  expect([agent.request.judge, agent.heartbeat.bundle]).toMatchObject([{ roots: [second.certificateDer] }, '']);
  expect(agent.answer(heartbeatAnswer()).on({ type: 'persisted' }).wake().heartbeat.bundle).toBe('b');
});

const vectors = join(
  process.env['ROLLCALL_VECTORS'] ?? join(import.meta.dirname, '../../../../../shared/vectors'),
  'spiffe/cases.json',
);

// Skipped without the published vectors.
it.skipIf(!existsSync(vectors))('judges the published SPIFFE bundles', () => {
  const { bundles } = JSON.parse(readFileSync(vectors, 'utf8')) as {
    bundles: { id: string; kind: string; input: string; valid: boolean | null; contested: boolean }[];
  };
  const accepts = (input: string) => {
    try {
      return parseTrustBundle(utf8(input)).length > 0;
    } catch {
      return false;
    }
  };
  const differing = bundles.filter(
    ({ kind, valid, contested, input }) => kind === 'jwks' && valid !== null && !contested && accepts(input) !== valid,
  );
  expect(differing.map(({ id, valid }) => `${valid ? 'refused' : 'accepted'} ${id}`)).toEqual([
    // Agents read only bundles of their hub, which have at least one key, and only X.509 keys.
    'refused go-valid-1',
    'refused go-valid-2',
    'refused go-valid-with-wit',
    'refused spire-marshal-empty-override-seq',
    'refused spire-marshal-jwt-only',
    'refused syn-use-case-sensitive',
    'refused syn-mixed-all',
    // The hub's sequence numbers are safe integers, and agents do not use them.
    'refused syn-seq-2pow53plus1',
    'refused syn-seq-uint64-max',
    'accepted syn-seq-string',
  ]);
});
