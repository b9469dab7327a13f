/**
 * Asks each host that is ahead for its tokens. The replies stay sealed in the host's report, where every replica finds
 * them. They change nothing until an operator adopts them.
 */
import {
  type HostTokens,
  LOST_TOKENS_PER_HEARTBEAT,
  openHostTokens,
  sealTokenRequest,
  tokenRequestId,
} from '@rollcall/core/internal/lost-tokens';
import type { JsonObject } from '@rollcall/core/json';
import type { HeartbeatBody } from '@rollcall/protocol';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { deriveReplyKey, mayReceiveSecrets, readRecipient } from '../../fleet/hosts/sealed-channel.ts';
import type { HostTrust } from '../../fleet/registry/host-entry.ts';
import type { Hub, Using } from '../../hub.ts';
import { isHolder, reportsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import type { AheadReport } from '../../secrets/evidence/host-reports.ts';
import { inSlices } from '../../transactions/in-slices.ts';

type Deps = Using<'evidence'> & Pick<Hub, 'hubKey'>;

/** Bounds what one host can make the hub store. Each adoption makes room for more. */
const STORED_CHARACTERS = 524_288;

/** Agents before 0.4 never reply, and must not cost an encryption with each heartbeat. */
const requests = new WeakMap<HostTrust, { readonly id: string; readonly sealed: JsonObject }>();

export function collectLostTokens(hub: Deps, { sender: { entry }, body, isFollowed }: RecordedHeartbeat): Part {
  if (!isFollowed || hub.reports.of(entry.id, entry.incarnation).ahead === undefined) return '';
  if (!mayReceiveSecrets(entry)) return '';
  return storeReplies(hub, entry, body.lostTokens)
    .then(() => askForMissing(hub, entry))
    .catch((error: unknown) =>
      postpone(hub, 'the hub cannot collect from a host the token versions that a restore lost', entry.id, error),
    )
    .then((asked) => field('lostTokens', asked));
}

/** The tokens that hosts have returned, by host. */
export async function readLostTokens(hub: Deps, secret: string): Promise<ReadonlyMap<string, HostTokens>> {
  const byHost = new Map<string, HostTokens>();
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    if (!isHolder(entry, secret) || !mayReceiveSecrets(entry)) return;
    const held = reportsAhead(hub, entry).find((report) => report.secret === secret);
    const tokens =
      held?.returned && openHostTokens(held, held.returned.reply, deriveReplyKey(hub, entry, 'lost_tokens'));
    if (tokens !== undefined) byHost.set(entry.id, tokens);
  });
  return byHost;
}

async function storeReplies(hub: Deps, entry: HostTrust, replies: HeartbeatBody['lostTokens']): Promise<void> {
  const report = hub.reports.of(entry.id, entry.incarnation);
  if (replies === undefined || report.ahead === undefined) return;
  const replyKey = deriveReplyKey(hub, entry, 'lost_tokens');
  const request = tokenRequestId(replyKey);
  const missing = listMissing(report.ahead, request);
  const ahead = report.ahead.map((held): AheadReport => {
    const { returned, ...claim } = held;
    if (returned?.request === request) return held;
    const reply = missing.includes(held.secret)
      ? replies.find(({ secret }) => secret === held.secret)?.reply
      : undefined;
    if (reply === undefined) return claim;
    const tokens = openHostTokens(held, reply, replyKey);
    return tokens === undefined ? claim : { ...claim, returned: { request, reply, send: tokens.send } };
  });
  await hub.reports.write(entry.id, entry.incarnation, { ...report, ahead });
}

async function askForMissing(
  hub: Deps,
  entry: HostTrust,
): Promise<{ secrets: string[]; request: JsonObject } | undefined> {
  const { hubKey, random } = hub;
  const { pinFingerprint } = entry;
  const replyKey = deriveReplyKey(hub, entry, 'lost_tokens');
  const id = tokenRequestId(replyKey);
  const secrets = listMissing(reportsAhead(hub, entry), id).slice(0, LOST_TOKENS_PER_HEARTBEAT);
  if (secrets.length === 0) return void requests.delete(entry);
  const cached = requests.get(entry);
  if (cached?.id === id) return { secrets, request: cached.sealed };
  const recipient = await readRecipient(hub, entry);
  if (recipient?.fingerprint !== pinFingerprint) return undefined;
  const sealed = sealTokenRequest(entry.id, replyKey, { recipient, hubKey, random });
  requests.set(entry, { id, sealed });
  return { secrets, request: sealed };
}

/** A new host key or hub key makes a new request, and the replies to earlier ones unreadable. */
function listMissing(ahead: readonly AheadReport[], request: string): string[] {
  const stored = ahead.reduce(
    (sum, { returned }) => sum + (returned?.request === request ? returned.reply.length : 0),
    0,
  );
  if (stored >= STORED_CHARACTERS) return [];
  return ahead.filter(({ returned }) => returned?.request !== request).map(({ secret }) => secret);
}
