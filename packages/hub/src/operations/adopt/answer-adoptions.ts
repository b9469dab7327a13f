/**
 * Handles the `adoptions` field of a heartbeat. To adopt a Kubernetes Secret is to take over the value that it already
 * contains, and to keep it updated from then on. The agent lists the Secrets that are annotated for Rollcall, and the
 * hub answers for each whether it may receive the requested secret, according to the secret's `adopt_from` setting. An
 * entry can include an offer, which contains the Secret's current tokens in encrypted form.
 *
 * The agent asks with every heartbeat, so it learns of a withdrawn permission no later than it receives the next
 * version.
 */

import { isRollcallError } from '@rollcall/core/errors';
import {
  allowsUri,
  describeProgress,
  describeRefusals,
  NOTES_PER_STORE,
  OFFERS_PER_HEARTBEAT,
  type OfferedStore,
  openOffer,
  REFUSAL_SHOWN_MS,
  sealOfferKey,
  sealReceipt,
  tokenFileNameOf,
} from '@rollcall/core/internal/adoption';
import type { JsonObject } from '@rollcall/core/json';
import { POOL_PREFIX } from '@rollcall/core/keys';
import type { HeartbeatAnswer, HeartbeatBody } from '@rollcall/protocol';
import { type Actor, appendAudit } from '../../audit/audit.ts';
import { transact } from '../../database/transaction.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { deriveReplyKey, mayReceiveSecrets, readRecipient } from '../../fleet/hosts/sealed-channel.ts';
import { findMember } from '../../fleet/pools/pool-rows.ts';
import type { HostTrust } from '../../fleet/registry/host-entry.ts';
import type { Hub, Using } from '../../hub.ts';
import { adoptionGrant, permissions } from '../../secrets/adoption/permissions.ts';
import { changeUnadopted } from '../../secrets/adoption/unadopted.ts';
import { includesHost, listTokensOf, toStoredParticipant } from '../../secrets/assignments/participants.ts';
import { listSecretNames } from '../../secrets/versions/secrets.ts';
import { adoptStore } from './adopt-store.ts';
import { readProgress } from './read-progress.ts';

type Deps = Using<'evidence' | 'replicas'> & Pick<Hub, 'hubKey'>;
type Question = NonNullable<HeartbeatBody['adoptions']>[number];
type Answer = NonNullable<HeartbeatAnswer['adoptions']>['stores'][number];

/**
 * The most refusals that are audited per host and day. Teams choose their annotations, and must not be able to fill the
 * audit log.
 */
const REFUSALS_PER_DAY = 100;
const DAY_MS = 86_400_000;
/**
 * Limits the size of all notes in one response. Past this size, each store gets only its first note, which is the
 * rotation phase. Past twice this size, it gets none.
 */
const ALL_NOTES_CHARACTERS = 100_000;
/** The refusals that were audited for each host in its current 24-hour period. */
const audited = new WeakMap<HostTrust, { readonly sinceMs: number; readonly keys: Set<string> }>();

/**
 * Returns the `adoptions` field of the heartbeat response, or an empty string if the agent asked nothing. Failures are
 * logged and do not fail the heartbeat.
 */
export function answerAdoptions(hub: Deps, heartbeat: RecordedHeartbeat): Part {
  if (heartbeat.body.adoptions === undefined) return '';
  return answerAll(hub, heartbeat, heartbeat.body.adoptions)
    .catch((error: unknown) => postpone(hub, 'the hub cannot read adopt_from', heartbeat.sender.entry.id, error))
    .then((answers) => field('adoptions', answers));
}

async function answerAll(
  hub: Deps,
  heartbeat: RecordedHeartbeat,
  questions: readonly Question[],
): Promise<HeartbeatAnswer['adoptions']> {
  const { entry } = heartbeat.sender;
  const member = await findMember(hub.db, hub.vault, entry.id);
  const pool = member?.state === 'member' ? member.pool : null;
  const verdictOf = await readPermissions(hub, entry.id, pool);
  const writers = pool === null ? [entry.id] : [entry.id, POOL_PREFIX + pool];
  const stores: Answer[] = [];
  let offers = 0;
  let needsKey = false;
  for (const question of questions) {
    const { secret, uri, offer, wantsKey } = question;
    const answer: Answer = { secret, uri, verdict: verdictOf(question) };
    stores.push(answer);
    if (!heartbeat.isFollowed || !mayReceiveSecrets(entry) || answer.verdict === 'undecided') continue;
    try {
      if (answer.verdict === 'forbidden') await auditRefusal(hub, heartbeat, question, 'adoption_forbidden');
      else if (offer === undefined) {
        needsKey ||= wantsKey === true;
        Object.assign(answer, await readNotes(hub, question, writers));
      } else if (offers < OFFERS_PER_HEARTBEAT) {
        offers += 1;
        const outcome = await acceptOffer(hub, heartbeat, question, offer);
        needsKey ||= outcome === undefined;
        Object.assign(answer, outcome);
      }
    } catch (error) {
      postpone(hub, 'the hub cannot process an adoption request for a Kubernetes Secret', entry.id, error);
    }
  }
  return { stores: fitNotes(stores), ...(needsKey && { request: await sealKey(hub, entry) }) };
}

/** Returns the status notes for one Secret: the progress of the secret's rotation, and recently refused callers. */
async function readNotes(hub: Deps, { secret, uri }: Question, writers: readonly string[]): Promise<Partial<Answer>> {
  const times = { nowMs: hub.clock.now(), heartbeatMs: hub.settings.heartbeatMs };
  const progress = await readProgress(hub, secret);
  const ofRotation = progress === undefined ? [] : describeProgress(progress, { uri, writers }, times);
  const refusals = describeRefusals({ secret, uri }, hub.refused.since(secret, times.nowMs - REFUSAL_SHOWN_MS));
  // The phase stays first, and a refusal is more urgent than a blocker.
  const notes = ofRotation.toSpliced(1, 0, ...refusals).slice(0, NOTES_PER_STORE);
  return notes.length === 0 ? {} : { notes };
}

/** Drops notes as needed to respect `ALL_NOTES_CHARACTERS`. */
function fitNotes(answers: readonly Answer[]): Answer[] {
  let used = 0;
  return answers.map(({ notes: all, ...answer }) => {
    if (all === undefined || used > 2 * ALL_NOTES_CHARACTERS) return answer;
    const notes = used > ALL_NOTES_CHARACTERS ? all.slice(0, 1) : all;
    used += JSON.stringify(notes).length;
    return { ...answer, notes };
  });
}

/**
 * Reads the permissions, and returns a function that gives the verdict for one Secret:
 * - `allowed`: the Secret may receive the secret.
 * - `empty`: the Secret is permitted, and the secret has no value until a Secret is adopted.
 * - `forbidden`: the Secret or the host is not permitted. This does not reveal whether the secret exists.
 * - `undecided`: the hub cannot rely on its stored permission at the moment.
 */
async function readPermissions(
  { db, vault, trust }: Deps,
  host: string,
  pool: string | null,
): Promise<(question: Question) => Answer['verdict']> {
  // With this order of reads, a concurrent adoption cannot make a permitted Secret appear forbidden.
  const all = new Map(await permissions.list(db, vault));
  const existing = new Set(await listSecretNames(db));
  const assigned = new Set(await listTokensOf(db, vault, host));
  return ({ secret, uri }) => {
    const permission = all.get(secret) ?? { from: [] };
    if (permission === 'unreadable') return 'undecided';
    const { from, waiting } = permission;
    if (trust.problem !== null) {
      // A restored database may lack a permission, or contain one that was withdrawn.
      const notWithdrawn = from.filter((one) => !trust.record.removedGrants?.includes(adoptionGrant(secret, one)));
      return allowsUri(from, uri) && !allowsUri(notWithdrawn, uri) ? 'forbidden' : 'undecided';
    }
    if (!allowsUri(from, uri)) return 'forbidden';
    if (existing.has(secret)) return assigned.has(secret) ? 'allowed' : 'forbidden';
    return includesHost(new Set(waiting?.declared.used_by?.map(toStoredParticipant)), host, pool)
      ? 'empty'
      : 'forbidden';
  };
}

/**
 * Adopts the tokens in an offer, and returns a receipt or a refusal code. Returns `undefined` if the offer cannot be
 * opened with the key that the hub sends to this host, because the offer then does not prove the host key.
 */
async function acceptOffer(
  hub: Deps,
  heartbeat: RecordedHeartbeat,
  question: Question,
  offer: string,
): Promise<Partial<Answer> | undefined> {
  const key = deriveReplyKey(hub, heartbeat.sender.entry, 'adoptions');
  try {
    const tokens = openOffer(question, offer, key);
    if (tokens === undefined) return undefined;
    const { isOutdated } = await adoptAndExpectStore(hub, heartbeat.sender.entry, question, () =>
      adoptStore(hub, question, tokens, actorOf(heartbeat)),
    );
    return { verdict: 'allowed', receipt: sealReceipt(offer, key, hub.random), ...(isOutdated && { isOutdated }) };
  } catch (error) {
    if (!isRollcallError(error) || error.row.status >= 500) throw error;
    await auditRefusal(hub, heartbeat, question, error.code);
    // Omit the error's details, which may mention another team's secret.
    return { refusal: error.code };
  }
}

/** Encrypts to the host key the key with which the agent must encrypt its offers. */
async function sealKey(hub: Deps, entry: HostTrust): Promise<JsonObject | undefined> {
  const recipient = await readRecipient(hub, entry);
  const { hubKey, random } = hub;
  return recipient && sealOfferKey(entry.id, deriveReplyKey(hub, entry, 'adoptions'), { recipient, hubKey, random });
}

/** Audits a refusal, unless the same one was audited in the host's current period or the daily limit is reached. */
async function auditRefusal(
  hub: Deps,
  heartbeat: RecordedHeartbeat,
  { secret, uri }: Question,
  code: string,
): Promise<void> {
  const last = audited.get(heartbeat.sender.entry);
  const nowMs = hub.clock.monotonic();
  const day = last !== undefined && nowMs - last.sinceMs < DAY_MS ? last : { sinceMs: nowMs, keys: new Set<string>() };
  audited.set(heartbeat.sender.entry, day);
  const key = `${secret} ${uri} ${code}`;
  if (day.keys.has(key) || day.keys.size >= REFUSALS_PER_DAY) return;
  const record = {
    actor: actorOf(heartbeat),
    action: 'secret.store_adopted',
    target: secret,
    details: { store: uri, code },
  };
  await transact(hub.db, (tx) => appendAudit(tx, { ...record, at: hub.clock.now(), outcome: 'refused' }));
  day.keys.add(key);
}

function actorOf({ sender: { entry, authMethod } }: RecordedHeartbeat): Actor {
  return { id: entry.id, kind: 'host', authMethod, verified: true };
}

/**
 * Runs `adopt`, and adds the Secret to the agent's stored report as a store that is not written yet. The agent's last
 * report does not list a Secret that is being adopted, so a rotation would otherwise not wait for the programs that
 * check tokens with it. If the next report omits the Secret too, it counts as a store without an agent.
 */
async function adoptAndExpectStore<Result>(
  hub: Using<'evidence'>,
  entry: HostTrust,
  { secret, uri }: OfferedStore,
  adopt: () => Promise<Result>,
): Promise<Result> {
  const { reports, secrets } = hub;
  const { id, incarnation } = entry;
  const unwritten = { problem: 'unwritten', reloadedRevision: null, holds: null, checksTokens: true };
  const file = { secret, name: tokenFileNameOf(uri), store: { uri }, isExpected: true, ...unwritten };
  const expect = (isExpected: boolean): Promise<void> => {
    const report = reports.of(id, incarnation);
    const others = report.tokenFiles.filter((one) => one.secret !== secret || one.store?.uri !== uri);
    return reports.write(id, incarnation, { ...report, tokenFiles: isExpected ? [...others, file] : others });
  };
  // A rotation can start as soon as a new secret exists, so its store is added first. For an existing secret, the store
  // is added afterwards, because a refused offer must not leave a dependent behind.
  const isNew = !secrets.tokens().includes(secret);
  if (isNew) await expect(true);
  const result = await adopt().catch(async (error: unknown) => {
    if (isNew) await expect(false);
    throw error;
  });
  await expect(true);
  await transact(hub.db, (tx) => changeUnadopted(hub, tx, secret, { removed: [uri] }));
  return result;
}
