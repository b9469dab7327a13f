/** Checks that a PostgreSQL server is the primary, keeps its commits, and is still the server that the hub started with. */
import { RollcallError } from '@rollcall/core/errors';
import pg from 'pg';
import { READ_ONLY, type ServerCheck } from './postgres-driver.ts';

export interface ServerSettings {
  readonly is_standby: boolean;
  /** Both are absent if the storage service makes commits durable without them. */
  readonly fsync?: string;
  readonly full_page_writes?: string;
  readonly synchronous_commit: string;
}

/** `timeline` changes whenever the server may have lost commits. */
type ServerRow = ServerSettings & { readonly timeline: string };

const SELECT = "select pg_is_in_recovery() as is_standby, current_setting('synchronous_commit') as synchronous_commit";

const queries = {
  // A promoted standby begins a new timeline, and a restarted server does not. The name of a WAL file starts with it.
  postgres: `${SELECT}, current_setting('fsync') as fsync, current_setting('full_page_writes') as full_page_writes,
    case when not pg_is_in_recovery() then left(pg_walfile_name(pg_current_wal_lsn()), 8) end as timeline`,
  neon: `${SELECT}, current_setting('neon.timeline_id') as timeline`,
  // Aurora refuses the WAL functions, so every restart counts as a failover.
  aurora: `${SELECT}, extract(epoch from pg_postmaster_start_time())::text as timeline`,
} as const;

export function createServerCheck(onFailover: (() => void) | undefined): ServerCheck {
  let query: string = queries.postgres;
  let firstTimeline: string | undefined;
  let hasFailedOver = false;
  const assert = ({ timeline, ...settings }: ServerRow): void => {
    assertUsable(settings);
    firstTimeline ??= timeline;
    hasFailedOver ||= timeline !== firstTimeline;
    if (!hasFailedOver) return;
    onFailover?.();
    throw Object.assign(new Error('the database has failed over to another server'), { code: 'FAILOVER' });
  };
  return {
    query: () => query,
    assert,
    async checkConnection(client) {
      if (firstTimeline === undefined) query = queries[await detectEngine(client)];
      for (const row of (await client.query<ServerRow>(query)).rows) assert(row);
    },
  };
}

async function detectEngine(client: pg.Client): Promise<keyof typeof queries> {
  const ask = (text: string): Promise<object | undefined> =>
    client.query<object>(text).then(
      ({ rows }) => rows[0],
      (error: unknown) => {
        if (!(error instanceof pg.DatabaseError)) throw error;
        return undefined;
      },
    );
  if (await ask("select 1 where current_setting('neon.timeline_id', true) <> ''")) return 'neon';
  const settings = await ask(queries.postgres);
  if (settings !== undefined && !Object.values(settings).includes('off')) return 'postgres';
  // Last, because other servers log an error. Aurora does not always list this function in pg_proc.
  return (await ask('select aurora_version()')) ? 'aurora' : 'postgres';
}

/** Throws for a standby, which may lack the latest bans, and for settings that can lose a commit on power failure. */
export function assertUsable({ is_standby: isStandby, ...settings }: ServerSettings): void {
  if (isStandby) throw standbyError();
  if (Object.values(settings).includes('off')) throw new RollcallError('database_not_durable', settings);
}

export async function assertPrimary(client: pg.Client): Promise<void> {
  if ((await client.query<ServerSettings>(SELECT)).rows[0]?.is_standby) throw standbyError();
}

function standbyError(): Error {
  return Object.assign(new Error('the server is a standby'), { code: READ_ONLY });
}
