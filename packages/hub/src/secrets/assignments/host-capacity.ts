/** Refuses assignments that would give a host more secrets than its agent can hold. */
import { RollcallError } from '@rollcall/core/errors';
import { POOL_PREFIX } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Db } from '../../database/schema.ts';
import { findMember, listPools } from '../../fleet/pools/pool-rows.ts';
import type { Caches } from '../../hub.ts';
import { fitsInHeaders, HEADER_LIMIT, longestValue, sendsValues } from '../../legacy/values-in-headers.ts';
import { listTokenNames, listVersions } from '../versions/secrets.ts';
import { ANY_HOST, showParticipant } from './participants.ts';

const UPGRADE_HINT =
  `Agents up to 0.3.0 have this limit. Upgrade Rollcall on these hosts to allow ${limits.namedSecrets} secrets, ` +
  'or unassign a secret first (`rollcall secret unassign NAME HOST`).';

/** Checks these hosts, and those that may join the fleet or a pool later. Throws `held_secrets_full`. */
export async function assertTokenLimit(hub: Caches, db: Db, hosts: readonly string[]): Promise<void> {
  const grantedTo = once(async (participant) => {
    const rows = await db.selectFrom('participants').select('secret').where('participant', '=', participant).execute();
    return rows.map(({ secret }) => secret);
  });
  const secretsOf = async (host: string): Promise<ReadonlySet<string>> => {
    const member = await findMember(db, hub.vault, host);
    const ofPool = member?.state === 'member' ? await grantedTo(POOL_PREFIX + member.pool) : [];
    return new Set([...(await grantedTo(ANY_HOST)), ...ofPool, ...(await grantedTo(host))]);
  };
  const full: string[] = [];

  if ((await listTokenNames(db)).length > limits.namedSecrets) {
    const pools = [...(await listPools(db, hub.vault)).keys()].map((name) => POOL_PREFIX + name);
    for (const host of [ANY_HOST, ...pools, ...hosts])
      if ((await secretsOf(host)).size > limits.namedSecrets) full.push(showParticipant(host));
    if (full.length > 0)
      throw new RollcallError('held_secrets_full', { hosts: full, limit: `${limits.namedSecrets} secrets` });
  }

  const lengthOf = once(async (secret) => longestValue(await listVersions(db, hub.vault, secret)));
  for (const host of hosts.filter((id) => sendsValues(hub.registry.get(id)))) {
    const lengths: number[] = [];
    for (const secret of await secretsOf(host)) lengths.push(await lengthOf(secret));
    if (!fitsInHeaders(lengths)) full.push(host);
  }
  if (full.length > 0)
    throw new RollcallError('held_secrets_full', { hosts: full, limit: HEADER_LIMIT, hint: UPGRADE_HINT });
}

function once<Value>(read: (key: string) => Promise<Value>): (key: string) => Promise<Value> {
  const known = new Map<string, Promise<Value>>();
  return (key) => {
    const value = known.get(key) ?? read(key);
    known.set(key, value);
    return value;
  };
}
