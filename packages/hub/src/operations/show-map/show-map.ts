/** Serves the map of a secret, from a pass over the hosts in memory. */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import {
  addUnknownServices,
  buildMap,
  Census,
  callerItems,
  declaredCallerItem,
  hubItem,
  issuerItem,
} from '@rollcall/core/internal/map';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { CALLER_PREFIX } from '@rollcall/core/keys';
import { isRunning, type Rotation, retiringVersion } from '@rollcall/core/rotation';
import type { MapAnswer } from '@rollcall/protocol/internal/map';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { listParticipants } from '../../secrets/assignments/participants.ts';
import { listDeclared } from '../../secrets/dependents/declared.ts';
import { REPLICA } from '../../secrets/evidence/evidence.ts';
import { NO_COUNTERPART } from '../../secrets/kinds/counterpart.ts';
import { readCounterpart } from '../../secrets/kinds/read-kind.ts';
import { findSecret } from '../../secrets/versions/secrets.ts';
import { countAgents, countHosts, verifierItem } from './count-hosts.ts';
import { readCallers } from './read-callers.ts';

export async function showMap(hub: Using<'evidence'>, secret: string): Promise<MapAnswer> {
  if ((await findSecret(hub.db, hub.vault, secret)) === undefined)
    throw new RollcallError('secret_unknown', { secret });
  return hub.reads.read(`map ${secret}`, () => readMap(hub, secret));
}

async function readMap(hub: Using<'evidence'>, secret: string): Promise<MapAnswer> {
  await hub.registry.catchUp();
  const rotation = hub.secrets.rotation(secret);
  const accepted = hub.secrets.accepts(secret);
  const running = rotation !== undefined && isRunning(rotation) ? rotation : undefined;
  const census = new Census();
  let hasMoreCallers = false;
  if (versionRulesOf(secret).isShared) ({ hasMoreCallers } = await countToken(hub, census, secret, running));
  else await countAgents(hub, census, secret);
  return {
    secret,
    versions: accepted.toSorted((a, b) => a - b),
    nodes: buildMap(census).map(({ id, calls, seenAtMs, ...node }) => ({
      id: shorten(id),
      ...node,
      calls: calls.map(shorten),
      ...(seenAtMs !== undefined && { seenAt: toTime(seenAtMs) }),
    })),
    hasMoreCallers,
  };
}

async function countToken(
  hub: Using<'evidence'>,
  census: Census,
  secret: string,
  running: Rotation | undefined,
): Promise<Pick<MapAnswer, 'hasMoreCallers'>> {
  // `listDeclared` reports a damaged record.
  const found = await awaitOrUnreadable(readCounterpart(hub, hub.db, secret));
  const counterpart = found === 'unreadable' ? NO_COUNTERPART : found;
  const retiring = running && retiringVersion(running);
  for (const one of await listDeclared(hub, hub.db, secret))
    census.add(
      one.kind === 'issuer' ? issuerItem(one, counterpart.issuer?.evidence, retiring) : verifierItem(hub, one, running),
    );
  for (const one of await listParticipants(hub.db, hub.vault, secret))
    if (one.startsWith(CALLER_PREFIX)) census.add(declaredCallerItem(one));
  const { listeners } = await countHosts(hub, census, secret, running);
  const facts = await readCallers(hub, secret, running, { counterpart, listeners });
  const callers = callerItems(facts);
  for (const item of callers) census.add(item);
  addUnknownServices(census);
  // The hub keeps only those of its own callers that sent a retiring or disabled version.
  if (callers.some(({ calls }) => calls?.includes(REPLICA)))
    census.add({ ...hubItem(REPLICA, facts.accepted), hidesCallers: true });
  return { hasMoreCallers: facts.isCut };
}

/** The full id contains long text from hosts. */
function shorten(id: string): string {
  return hash('sha256', id, 'base64url').slice(0, 22);
}
