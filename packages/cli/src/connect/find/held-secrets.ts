/** The secrets that the agent of this host has, and which of them a text contains. */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { type Copy, findCopies, type HashSearch, mayBeKey, valueIn } from '@rollcall/core/internal/managed-files';
import { loadAgent } from '../../optional-package.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

type Sought = Pick<HeldSecret, 'secret' | 'versions'> & Partial<HeldSecret>;

/** `readHeldSecrets` loads it, so that other commands start without it. */
let hashes: HashSearch | undefined;

export async function readHeldSecrets({ io }: Context, { stateDir }: AgentSetup): Promise<HeldSecret[]> {
  await loadAgent(io);
  const { bcryptWithSalt, loadBcrypt } = await import('@rollcall/run/internal/templates');
  await loadBcrypt();
  hashes = { bcrypt: bcryptWithSalt, names: [], isOpen: true };
  return (await import('@rollcall/agent/internal/managed-files')).readHeldSecrets(stateDir);
}

/** A hash counts too, unless the secret may be a key. */
export function secretsIn(content: Uint8Array, held: readonly Sought[]): string[] {
  return held.filter((one) => copiesIn(content, [one]).length > 0).map(({ secret }) => secret);
}

/** Returns the copies and hashes of these secrets. */
export function copiesIn(content: Uint8Array, held: readonly Sought[]): Copy[] {
  return held.flatMap(({ versions, assignment }) => {
    const values = versions.map(({ token }) => valueIn(token));
    return findCopies(content, { values, hashes: assignment && mayBeKey(assignment) ? undefined : hashes });
  });
}

export function withSentVersion({ secret, versions, assignment }: HeldSecret): Pick<HeldSecret, 'secret' | 'versions'> {
  return { secret, versions: versions.filter(({ version }) => version === assignment.send) };
}
