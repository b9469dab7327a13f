/** For tests: common operator requests, and verifier responses to probes. */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { authenticate } from '../../access/authentication/authenticate.ts';
import type { TestHost } from '../../host.fixture.ts';
import { codeOf, operator } from '../../hub.fixture.ts';
import type { Hub } from '../../hub.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { startRotation } from './rotation.ts';

/** A shared token that programs already use when the hub imports it. */
export const OLD_TOKEN = 'the-token-that-the-fleet-has-had-for-years';

/** Creates the secret `fleet` with `OLD_TOKEN`. */
export async function importToken(hub: Hub, usedBy: readonly string[] = ['all']): Promise<void> {
  await createSecret(hub, { name: 'fleet', value: encodeBase64url(utf8(OLD_TOKEN)), usedBy: [...usedBy] }, operator);
}

/** Starts a planned rotation of the master key unless `changes` overrides that. */
export function rotateSecret(hub: Hub, changes: Partial<StartInput> = {}) {
  const planned = { secret: 'master', reason: 'planned', exclude: [], deadlineMs: null } as const;
  return startRotation(hub, { ...planned, ...changes }, operator);
}

export async function probeHub(hub: Hub, token: string): Promise<'accepted' | 'refused'> {
  return (await codeOf(authenticate(hub, { rawHeaders: ['X-Node-Token', token] }))) === 'done' ? 'accepted' : 'refused';
}

/** The hosts accept the versions of `fleet` that they have received. */
export async function probeHost(
  hosts: readonly TestHost[],
  id: string,
  token: string,
): Promise<'accepted' | 'refused'> {
  const host = hosts.find((one) => one.id === id);
  const held = host?.tokens.get('fleet')?.accept ?? [];
  return held.some(({ version }) => host?.tokenText('fleet', version) === token) ? 'accepted' : 'refused';
}
