/**
 * Rotates the secrets that a compromised host knew, each as soon as that is safe. A `Compromise` record is the
 * checklist for one such host, and core's `decideSecretStep` decides whether a secret on it must still wait, for
 * example until suspect hosts are trusted or evicted. Both `rollcall host compromised` and the periodic rotation job
 * call this code.
 */

import { isRollcallError } from '@rollcall/core/errors';
import {
  type Compromise,
  decideSecretStep,
  type Facts,
  isOpen,
  planCompromise,
  type SecretItem,
} from '@rollcall/core/internal/compromise';
import { assertTimeTrusted, withDeadline } from '@rollcall/core/rotation';
import { type Actor, hubActor } from '../../audit/audit.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Tx } from '../../database/schema.ts';
import { compromises } from '../../fleet/hosts/compromises.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { recordRotation, storeRotation } from '../../secrets/rotation/write.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { wakeIssuer } from '../issued-login/steps/await-issuer.ts';
import { storeStart } from '../rotate/rotation.ts';
import { isSame, storeCompromise } from './compromise-records.ts';
import { readFacts } from './read-facts.ts';

type Deps = Using<'evidence' | 'keys' | 'wakeups'>;

/**
 * Continues every readable checklist that has open items. `fence` aborts a write if this replica is no longer the
 * leader.
 */
export async function continueCompromises(hub: Deps, fence?: Fence): Promise<void> {
  for (const [, stored] of await compromises.list(hub.db, hub.vault))
    if (stored !== 'unreadable' && stored.items.some(isOpen)) await continueCompromise(hub, stored, hubActor, fence);
}

/**
 * Updates one checklist, and starts or shortens the rotations that are due. Returns the names of those secrets. If a
 * rotation is refused, the error code is stored on its item, and the other secrets continue.
 */
export async function continueCompromise(
  hub: Deps,
  stored: Compromise,
  actor: Actor,
  fence?: Fence,
): Promise<string[]> {
  const change = (decide: (tx: Tx, present: Compromise, facts: Facts) => Promise<Compromise>): Promise<void> =>
    commitChange(hub, async (tx) => {
      await fence?.(tx);
      const before = (await compromises.find(tx, hub.vault, stored.host)) ?? stored;
      const facts = await readFacts(hub, tx, before);
      await storeCompromise(hub, tx, before, await decide(tx, planCompromise(before, facts), facts), actor);
    });
  const initialFacts = await readFacts(hub, hub.db, stored);
  const planned = planCompromise(stored, initialFacts);
  if (!isSame(stored, planned)) await change(async (_tx, present) => present);
  const rotated: string[] = [];
  for (const { name, refusal } of listDueSecrets(planned, initialFacts)) {
    try {
      await change((tx, present, facts) => rotate(hub, tx, present, facts, name, actor));
      rotated.push(name);
      hub.nudgeRotation();
      await wakeIssuer(hub, name);
    } catch (error) {
      if (!isRollcallError(error)) throw error;
      if (error.code !== refusal)
        await change(async (_tx, present) => withSecret(present, name, { refusal: error.code }));
    }
  }
  return rotated;
}

/** Returns the open secret items whose rotation should start now, or needs an earlier deadline. */
export function listDueSecrets(compromise: Compromise, facts: Facts): SecretItem[] {
  return compromise.items
    .filter((item) => item.kind === 'secret')
    .filter((item) => isOpen(item) && 'inMs' in decideSecretStep(compromise, item, facts));
}

/**
 * Starts the secret's rotation or gives it an earlier deadline, and returns the updated checklist. It decides again
 * under the write lock, because another replica may have acted.
 */
async function rotate(
  hub: Deps,
  tx: Tx,
  compromise: Compromise,
  facts: Facts,
  secret: string,
  actor: Actor,
): Promise<Compromise> {
  const item = listDueSecrets(compromise, facts).find(({ name }) => name === secret);
  const step = item && decideSecretStep(compromise, item, facts);
  if (step?.kind === 'start') {
    const deadlineMs = hub.clock.now() + Math.min(step.inMs, secret === MASTER ? hub.settings.gracePeriodMs : Infinity);
    await storeStart(hub, tx, { secret, reason: 'leak', exclude: [], deadlineMs, auto: 'all' }, actor);
    return withSecret(compromise, secret, { wasStarted: true, refusal: undefined });
  }
  const running = facts.secrets.get(secret)?.running;
  if (step?.kind !== 'shorten' || running === undefined) return compromise;
  // Unlike `rotation set-deadline`, this excludes no host, because each has as much time to switch as in a new
  // rotation.
  const deadlineMs = facts.nowMs + step.inMs;
  assertTimeTrusted(hub.clock.read(), deadlineMs);
  const rotation = { ...running, terms: withDeadline(running.terms, deadlineMs) };
  await storeRotation(hub, tx, rotation, running.phase);
  await hub.clock.save(tx);
  const details = { until: toTime(deadlineMs), excluded: rotation.excluded };
  await recordRotation(hub, tx, rotation, actor, 'rotation.deadline_set', details);
  const next = !step.isLast && { hasWaited: true, wasStarted: false, upTo: running.to };
  return withSecret(compromise, secret, { ...next, refusal: undefined });
}

function withSecret(compromise: Compromise, name: string, changes: Partial<SecretItem>): Compromise {
  const items = compromise.items.map((item) =>
    item.kind === 'secret' && item.name === name ? { ...item, ...changes } : item,
  );
  return { ...compromise, items };
}
