/**
 * Tells an agent which of its annotated Secrets may have their secret. It asks with every heartbeat, so a withdrawn
 * permission reaches it no later than the next version.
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

/** Teams choose their annotations, and must not be able to fill the audit log. */
const REFUSALS_PER_DAY = 100;
const DAY_MS = 86_400_000;
/** Keeps the response small. Beyond it, a store gets only the phase, and beyond twice as much no note. */
const ALL_NOTES_CHARACTERS = 100_000;
const audited = new WeakMap<HostTrust, { readonly sinceMs: number; readonly keys: Set<string> }>();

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
  const judge = await readPermissions(hub, entry.id, pool);
  const writers = pool === null ? [entry.id] : [entry.id, POOL_PREFIX + pool];
  const stores: Answer[] = [];
  let offers = 0;
  let needsKey = false;
  for (const question of questions) {
    const { secret, uri, offer, wantsKey } = question;
    const answer: Answer = { secret, uri, verdict: judge(question) };
    stores.push(answer);
    if (!heartbeat.isFollowed || !mayReceiveSecrets(entry) || answer.verdict === 'undecided') continue;
    try {
      if (answer.verdict === 'forbidden') await auditRefusal(hub, heartbeat, question, 'adoption_forbidden');
      else if (offer === undefined) {
        needsKey ||= wantsKey === true;
        Object.assign(answer, await readNotes(hub, question, writers));
      } else if (offers < OFFERS_PER_HEARTBEAT) {
        offers += 1;
        const outcome = await takeOffer(hub, heartbeat, question, offer);
        needsKey ||= outcome === undefined;
        Object.assign(answer, outcome);
      }
    } catch (error) {
      postpone(hub, 'the hub cannot process an adoption request for a Kubernetes Secret', entry.id, error);
    }
  }
  return { stores: fitNotes(stores), ...(needsKey && { request: await sealKey(hub, entry) }) };
}

async function readNotes(hub: Deps, { secret, uri }: Question, writers: readonly string[]): Promise<Partial<Answer>> {
  const times = { nowMs: hub.clock.now(), heartbeatMs: hub.settings.heartbeatMs };
  const progress = await readProgress(hub, secret);
  const ofRotation = progress === undefined ? [] : describeProgress(progress, { uri, writers }, times);
  const refusals = describeRefusals({ secret, uri }, hub.refused.since(secret, times.nowMs - REFUSAL_SHOWN_MS));
  // The phase stays first, and a refusal is more urgent than a blocker.
  const notes = ofRotation.toSpliced(1, 0, ...refusals).slice(0, NOTES_PER_STORE);
  return notes.length === 0 ? {} : { notes };
}

function fitNotes(answers: readonly Answer[]): Answer[] {
  let used = 0;
  return answers.map(({ notes: all, ...answer }) => {
    if (all === undefined || used > 2 * ALL_NOTES_CHARACTERS) return answer;
    const notes = used > ALL_NOTES_CHARACTERS ? all.slice(0, 1) : all;
    used += JSON.stringify(notes).length;
    return { ...answer, notes };
  });
}

/** The verdict does not reveal whether a forbidden secret exists. */
async function readPermissions(
  { db, vault, trust }: Deps,
  host: string,
  pool: string | null,
): Promise<(question: Question) => Answer['verdict']> {
  // In this order, an adoption between two of the reads makes nothing look forbidden.
  const all = new Map(await permissions.list(db, vault));
  const existing = new Set(await listSecretNames(db));
  const assigned = new Set(await listTokensOf(db, vault, host));
  return ({ secret, uri }) => {
    const permission = all.get(secret) ?? { from: [] };
    if (permission === 'unreadable') return 'undecided';
    const { from, waiting } = permission;
    if (trust.problem !== null) {
      // A restored database may lack a permission, or have one that was withdrawn.
      const left = from.filter((one) => !trust.record.removedGrants?.includes(adoptionGrant(secret, one)));
      return allowsUri(from, uri) && !allowsUri(left, uri) ? 'forbidden' : 'undecided';
    }
    if (!allowsUri(from, uri)) return 'forbidden';
    if (existing.has(secret)) return assigned.has(secret) ? 'allowed' : 'forbidden';
    return includesHost(new Set(waiting?.declared.used_by?.map(toStoredParticipant)), host, pool)
      ? 'empty'
      : 'forbidden';
  };
}

/** `undefined` unless the offer proves the host key. */
async function takeOffer(
  hub: Deps,
  heartbeat: RecordedHeartbeat,
  question: Question,
  offer: string,
): Promise<Partial<Answer> | undefined> {
  const key = deriveReplyKey(hub, heartbeat.sender.entry, 'adoptions');
  try {
    const tokens = openOffer(question, offer, key);
    if (tokens === undefined) return undefined;
    const { isOutdated } = await expectingStore(hub, heartbeat.sender.entry, question, () =>
      adoptStore(hub, question, tokens, actorOf(heartbeat)),
    );
    return { verdict: 'allowed', receipt: sealReceipt(offer, key, hub.random), ...(isOutdated && { isOutdated }) };
  } catch (error) {
    if (!isRollcallError(error) || error.row.status >= 500) throw error;
    await auditRefusal(hub, heartbeat, question, error.code);
    // Without the details, which may name another team's secret.
    return { refusal: error.code };
  }
}

async function sealKey(hub: Deps, entry: HostTrust): Promise<JsonObject | undefined> {
  const recipient = await readRecipient(hub, entry);
  const { hubKey, random } = hub;
  return recipient && sealOfferKey(entry.id, deriveReplyKey(hub, entry, 'adoptions'), { recipient, hubKey, random });
}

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
 * The agent's last report lacks a Secret that is being adopted, so a rotation would not wait for its verifiers. The hub
 * therefore adds the store as unwritten. If the next report lacks it too, it becomes a store without an agent.
 */
async function expectingStore<Result>(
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
  // A rotation can start as soon as a new secret exists. For an existing one, a refused offer must leave no dependent.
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
