/** Which verifiers without an agent the hub probes, and for how long. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { beforeEach, expect, it } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { excludeRotation } from '../../operations/rotate/change-rotation.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { changeVerifiers } from './change-verifiers.ts';

let hub: TestHub;
let asked: Set<string>;

beforeEach(async () => {
  asked = new Set();
  const hang = async ({ url }: { readonly url: string }) => {
    asked.add(new URL(url).hostname);
    await hub.wall.advance(limits.probeTimeoutMs);
    throw new RollcallError('hub_unreachable');
  };
  hub = await createTestHub({ ask: { replica: (token) => probeHub(hub, token), url: hang } });
  await joinNew(hub, 'web-1');
  await importToken(hub);
});

async function startWith(names: readonly string[], reason: 'planned' | 'rehearsal' = 'planned'): Promise<void> {
  for (const name of names) {
    await changeVerifiers(hub, 'fleet', { add: { name, url: `https://${name}/`, header: 'X-Node-Token' } }, operator);
  }
  await rotateSecret(hub, { secret: 'fleet', reason });
  await stepRotations(hub);
}

async function observe(passes: number): Promise<void> {
  for (let pass = 0; pass < passes; pass += 1) await observeRotations(hub, new AbortController().signal);
}

it('sends no token to an excluded verifier', async () => {
  await startWith(['billing', 'unknown']);
  await excludeRotation(hub, 'fleet', { exclude: ['verifier:unknown'], reason: 'not ours' }, operator);
  await observe(3);
  expect([...asked]).toEqual(['billing']);
});

it('removes a verifier during a rotation only after its exclusion', async () => {
  await startWith(['unknown']);
  const remove = () => codeOf(changeVerifiers(hub, 'fleet', { remove: 'unknown' }, operator));
  expect(await remove()).toBe('rotation_running');
  await excludeRotation(hub, 'fleet', { exclude: ['verifier:unknown'], reason: 'not ours' }, operator);
  expect(await remove()).toBe('done');
});

it('removes a verifier during a rehearsal', async () => {
  await startWith(['unknown'], 'rehearsal');
  expect(await changeVerifiers(hub, 'fleet', { remove: 'unknown' }, operator)).toEqual({ verifiers: [] });
});

it('ends a pass early if verifiers hang, and reaches the others in later passes', async () => {
  await startWith(Array.from({ length: 40 }, (_, n) => `v${n}`));
  await observe(1);
  expect(asked.size).toBeLessThanOrEqual(16);
  await observe(39);
  expect(asked.size).toBe(40);
});
