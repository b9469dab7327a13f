/** Finds the servers that have the primary's roles. Logical subscribers have their own, and WAL archivers have none. */
import { describeError } from '../../error-text.ts';
import type { Leniency } from '../../issuer.ts';
import type { Server, Servers } from './servers.ts';
import type { Query } from './sql.ts';

/** A standby, as the server that feeds it sees it. */
export interface Follower {
  readonly name: string;
  readonly address: string | null;
  readonly slot: string | null;
  /** `hidden`: the issuer lacks `pg_read_all_stats`. `away`: only its slot is left. */
  readonly state: 'connected' | 'hidden' | 'away';
  /** A position in the WAL, in decimal. */
  readonly replayed: string | null;
  readonly lagSeconds: number | null;
}

/** A configured server other than the primary. */
export interface Listed {
  readonly server: Server;
  readonly isIgnored: boolean;
  /** The server was promoted, or belongs to another cluster. */
  readonly isWritable: boolean;
  /** Why it did not answer. */
  readonly failure: string | undefined;
}

export interface Survey {
  readonly primary: Server;
  readonly listed: readonly Listed[];
  readonly unlisted: readonly (Follower & { readonly isIgnored: boolean })[];
}

interface View {
  /** The same for two addresses of one server. */
  readonly id: string;
  readonly isStandby: boolean;
  readonly followers: readonly Follower[];
  /** How its feeder knows it, while it streams. */
  readonly self: Pick<Follower, 'name' | 'slot'> | undefined;
}

/** A logical sender has a database. An archiver reports what it has written, but replays nothing. */
const FOLLOWERS = `
  select r.application_name as name, host(r.client_addr) as address, s.slot_name::text as slot,
    case when r.state is null then 'hidden' else 'connected' end as state,
    (r.replay_lsn - '0/0')::text as replayed, extract(epoch from r.replay_lag)::int as "lagSeconds"
  from pg_stat_replication r join pg_stat_activity a using (pid) left join pg_replication_slots s on s.active_pid = r.pid
  where a.datid is null and r.state is distinct from 'backup' and (r.replay_lsn is not null
    or r.write_lsn is null and r.application_name not in ('pg_basebackup', 'pg_receivewal'))
  union all
  select slot_name::text, null, slot_name::text, 'away', null, null from pg_replication_slots
  where slot_type = 'physical' and not active and not temporary and restart_lsn is not null and not pg_is_in_recovery()`;

const SELF = `
  select slot_name as slot, coalesce(btrim(substring(conninfo from ' application_name=(''[^'']*''|[^ ]+)'), ''''),
    nullif(current_setting('cluster_name'), ''), 'walreceiver') as name from pg_stat_wal_receiver`;

const STATE = 'select pg_postmaster_start_time()::text as id, pg_is_in_recovery() as "isStandby"';

async function readView(query: Query): Promise<View> {
  const [{ id, isStandby } = { id: '', isStandby: false }] = await query<Pick<View, 'id' | 'isStandby'>>(STATE);
  // A server that replicates through its storage may lack this view.
  const [self] = isStandby ? await query<View['self']>(SELF).catch(() => []) : [];
  return { id, isStandby, self, followers: await query<Follower>(FOLLOWERS) };
}

/** Rejects only if the primary does not answer. */
export async function surveyStandbys(
  servers: Servers,
  application: string,
  ignored: readonly string[],
  { isLenient = false }: Leniency = {},
): Promise<Survey> {
  const isAnyIgnored = (...names: readonly (string | null | undefined)[]): boolean =>
    ignored.some((name) => names.includes(name));
  const primary = await servers.primary();
  const top = await primary.connect({ application }, readView);
  const others = await Promise.all(
    servers.all
      .filter((server) => server !== primary)
      .map((server) =>
        server.connect({ application }, readView).then(
          (view) => ({ server, view, failure: undefined }),
          (error: unknown) => ({ server, view: undefined, failure: describeError(error) }),
        ),
      ),
  );
  const distinct = others.filter(
    ({ view }, index) =>
      view === undefined || (view.id !== top.id && others.findIndex((one) => one.view?.id === view.id) === index),
  );
  const unlisted = [top, ...distinct.flatMap(({ view }) => view ?? [])]
    .flatMap(({ followers }) => followers)
    .map((one) => ({
      ...one,
      isIgnored: (isLenient && one.state === 'away') || isAnyIgnored(one.name, one.address, one.slot),
    }));
  const listed = distinct.map(({ server, view, failure }): Listed => {
    const self = view?.self;
    const alike = unlisted.filter(
      ({ name, slot, state }) =>
        name === self?.name && (state === 'hidden' || (state === 'connected' && slot === self.slot)),
    );
    // Standbys often have the same name. In doubt, the one that is furthest behind remains to be waited for.
    const same = alike.toSorted(
      (a, b) =>
        Number(b.address === server.host) - Number(a.address === server.host) ||
        Number(b.replayed) - Number(a.replayed),
    )[0];
    if (same !== undefined) unlisted.splice(unlisted.indexOf(same), 1);
    const isIgnored = isAnyIgnored(server.name, server.host, self?.name, self?.slot);
    return { server, failure, isIgnored, isWritable: view?.isStandby === false };
  });
  return { primary, listed, unlisted };
}

export function describeFollower({ name, address, state }: Follower): string {
  if (state === 'away') return `the disconnected standby of the slot ${name}`;
  return `the standby ${name}${address === null ? '' : ` at ${address}`}`;
}

/** The default name would also cover other standbys. */
export function wayPast({ name, address, slot }: Follower): string {
  return `if no program uses it, add ${slot ?? (name === 'walreceiver' ? (address ?? name) : name)} to the issuer's ignore_replicas`;
}
