/**
 * Finds the physical standbys of a PostgreSQL primary, which share its roles and therefore matter to a rotation.
 * Logical subscribers have their own roles and WAL archivers have none, so both are left out. A standby is "listed" if
 * it is in the issuer's `replicas` setting, so that the issuer can connect to it. An "unlisted" standby is known only
 * from the replication views of its upstream server. Rotations do not wait for standbys in `ignore_replicas`.
 */
import { describeError } from '../../error-text.ts';
import type { Leniency } from '../../issuer.ts';
import type { Server, Servers } from './servers.ts';
import type { Query } from './sql.ts';

/** A standby, as seen from the server that it replicates from. */
export interface Follower {
  readonly name: string;
  readonly address: string | null;
  readonly slot: string | null;
  /**
   * `hidden` means that it is connected, but the issuer lacks `pg_read_all_stats` to see its progress. `away` means
   * that it is disconnected, and only its replication slot remains.
   */
  readonly state: 'connected' | 'hidden' | 'away';
  /** The WAL position up to which the standby has replayed, as a decimal number. */
  readonly replayed: string | null;
  readonly lagSeconds: number | null;
}

/** A configured server other than the primary. */
export interface Listed {
  readonly server: Server;
  readonly isIgnored: boolean;
  /** Whether the server is not in recovery, because it was promoted or belongs to another cluster. */
  readonly isWritable: boolean;
  /** Why the server did not answer, or `undefined` if it did. */
  readonly failure: string | undefined;
}

export interface Survey {
  readonly primary: Server;
  readonly listed: readonly Listed[];
  readonly unlisted: readonly (Follower & { readonly isIgnored: boolean })[];
}

/** What one server reports about its own replication. */
interface View {
  /** The server's start time, which reveals when two addresses lead to the same server. */
  readonly id: string;
  readonly isStandby: boolean;
  readonly followers: readonly Follower[];
  /** The name and slot under which its upstream server knows this standby. Present only while it is streaming. */
  readonly self: Pick<Follower, 'name' | 'slot'> | undefined;
}

/**
 * Selects connected standbys and inactive physical slots. It excludes logical senders, which have a database, and
 * archivers, which report a write position but replay nothing.
 */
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
  // A server that replicates through shared storage may not support `pg_stat_wal_receiver`.
  const [self] = isStandby ? await query<View['self']>(SELF).catch(() => []) : [];
  return { id, isStandby, self, followers: await query<Follower>(FOLLOWERS) };
}

/**
 * Queries all configured servers, and returns the current primary with its listed and unlisted standbys. `ignored` is
 * the setting `ignore_replicas`. With `isLenient`, disconnected standbys count as ignored. Throws only if no primary
 * answers.
 */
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
    // Remove this listed standby from `unlisted`. Standbys often share a name, so prefer a matching address, and then
    // the one that is furthest ahead. The rotation then still waits for the one that is furthest behind.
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

/** Describes a standby for a message, such as `the standby NAME at ADDRESS`. */
export function describeFollower({ name, address, state }: Follower): string {
  if (state === 'away') return `the disconnected standby of the slot ${name}`;
  return `the standby ${name}${address === null ? '' : ` at ${address}`}`;
}

/**
 * Returns advice on adding the standby to `ignore_replicas`. It suggests the slot if there is one, and avoids the
 * default name `walreceiver`, which would also match other standbys.
 */
export function wayPast({ name, address, slot }: Follower): string {
  return `if no program uses it, add ${slot ?? (name === 'walreceiver' ? (address ?? name) : name)} to the issuer's ignore_replicas`;
}
