/**
 * Coordinates rolling restarts of programs that read their token only at startup. To keep the service available, one
 * host restarts at a time. The next host proceeds once the restarted service has passed its probe. Restarts that must
 * not wait for another host bypass this queue: see `fleet/restarts/grant-restarts.ts`.
 */
import { limits } from '@rollcall/core/limits';
import { takesOverTurn } from '@rollcall/core/rotation';
import type { HeartbeatBody } from '@rollcall/protocol';
import { upsertRows } from '../../database/batches.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { assignmentOf, hasToken } from '../../secrets/assignments/assignment-entries.ts';
import type { LiveSecrets } from '../../secrets/versions/live-secrets.ts';
import type { HostTrust } from '../registry/host-entry.ts';
import type { Registry } from '../registry/registry.ts';

export interface RestartTurns {
  /** Whether the host has a turn or could get one, according to the cache. */
  concerns(entry: HostTrust, body: Pick<HeartbeatBody, 'tokenFiles'>): boolean;
  /**
   * Returns the names of the token files whose programs this host may restart now. `body` must come from the host's
   * current agent instance.
   */
  take(entry: HostTrust, body: HeartbeatBody): Promise<readonly string[]>;
  /** The host whose turn this token file of `host` waits for, according to the cache. */
  waitsFor(host: string, tokenFile: NamedFile & { readonly problem: string | null }): string | undefined;
  /** Increases when a turn has ended. */
  readonly countEnded: () => number;
  reload(): Promise<void>;
}

interface NamedFile {
  readonly secret: string;
  readonly name: string;
}

type TokenFile = NonNullable<HeartbeatBody['tokenFiles']>[number];

/**
 * Only a transaction grants a turn, so an outdated cache can delay a restart but not allow two. The database may have
 * lost a turn in a restore or failover. So a new process first waits as long as a restart may take by default.
 */
export async function createRestartTurns({
  db,
  clock,
  registry,
  secrets,
}: {
  readonly db: Db;
  readonly clock: { monotonic(): number };
  readonly registry: Pick<Registry, 'get'>;
  readonly secrets: Pick<LiveSecrets, 'rotation'>;
}): Promise<RestartTurns> {
  const startedMs = clock.monotonic();
  /** The host that has the turn, by secret and token file. */
  let restarting: ReadonlyMap<string, string> = new Map();
  let ended = 0;
  let holders: ReadonlySet<string>;
  const reload = async (from: Db = db) => {
    const rows = await from.selectFrom('restart_turns').selectAll().execute();
    const before = restarting;
    restarting = new Map(rows.map(({ token_file, host }) => [token_file, host]));
    for (const key of before.keys()) if (!restarting.has(key)) ended += 1;
    holders = new Set(restarting.values());
  };

  /** The host whose turn keeps `host` from beginning one. */
  const findHolder = (host: string, tokenFile: NamedFile): string | undefined => {
    const holder = restarting.get(keyOf(tokenFile));
    if (holder === undefined || registry.get(holder)?.status !== 'active') return undefined;
    return takesOverTurn(host, holder, tokenFile.name, secrets.rotation(tokenFile.secret)) ? undefined : holder;
  };

  const mayBegin = (entry: HostTrust, tokenFile: TokenFile): boolean => {
    if (tokenFile.problem !== 'token_file_restart_waiting' || !hasToken(entry, tokenFile.secret)) return false;
    // A turn ends with the current revision. A host that cannot store that revision would block all other restarts.
    if (tokenFile.revision !== assignmentOf(entry, tokenFile.secret)?.wanted?.revision) return false;
    const isFree = findHolder(entry.id, tokenFile) === undefined;
    return isFree && clock.monotonic() - startedMs >= limits.tokenFileReloadTimeoutMaxMs;
  };

  const take = async (tx: Tx, entry: HostTrust, body: HeartbeatBody): Promise<string[]> => {
    await reload(tx);
    const granted = (body.tokenFiles ?? []).filter((tokenFile) =>
      restarting.get(keyOf(tokenFile)) === entry.id
        ? hasToken(entry, tokenFile.secret) && !isInForce(entry, body, tokenFile)
        : mayBegin(entry, tokenFile),
    );
    const keys = new Set(granted.map(keyOf));
    // This includes lost tokens and token files, for which the host will never report that the restart has ended.
    for (const [key, host] of restarting) {
      if (host === entry.id && !keys.has(key))
        await tx.deleteFrom('restart_turns').where('token_file', '=', key).execute();
    }
    const rows = [...keys]
      .filter((key) => restarting.get(key) !== entry.id)
      .map((key) => ({ token_file: key, host: entry.id }));
    await upsertRows(tx, 'restart_turns', ['token_file'], rows);
    return granted.map(({ name }) => name);
  };

  await reload();
  return {
    concerns: (entry, { tokenFiles }) =>
      holders.has(entry.id) || tokenFiles?.some((tokenFile) => mayBegin(entry, tokenFile)) === true,
    async take(entry, body) {
      try {
        return await transact(db, (tx) => take(tx, entry, body));
      } finally {
        // A commit may have happened even if it reports an error.
        await reload();
      }
    },
    waitsFor(host, tokenFile) {
      const holder = tokenFile.problem === 'token_file_restart_waiting' ? findHolder(host, tokenFile) : undefined;
      return holder === host ? undefined : holder;
    },
    countEnded: () => ended,
    reload,
  };
}

function keyOf({ secret, name }: NamedFile): string {
  return `${secret} ${name}`;
}

/** Whether the program was restarted for the current revision, and its service has passed the probe since. */
function isInForce(entry: HostTrust, { services = [] }: HeartbeatBody, tokenFile: TokenFile): boolean {
  const { name, state, revision } = tokenFile;
  const wanted = assignmentOf(entry, tokenFile.secret)?.wanted;
  const probe = services.find((service) => service.name === name)?.probe;
  if (state !== 'reloaded' || wanted === undefined || revision !== wanted.revision || probe?.revision !== revision)
    return false;
  const { accept, refuse } = wanted;
  return (
    probe.randomRefused &&
    accept.every((version) => probe.accepts.includes(version)) &&
    refuse.every((version) => probe.refuses.includes(version))
  );
}
