/**
 * Reads the committed rows of the hub's database into a `StoreSnapshot`, and decrypts the values of secret versions.
 * `World` takes a snapshot after every commit, and the checks compare the snapshots before and after it. The reader
 * uses plain SQL, so that the checks do not depend on the hub's queries or caches.
 *
 * The master key, from which the hosts' own tokens are derived, is listed separately from the other secrets, which the
 * field names call tokens. The exception is the field `tokens`, which contains join tokens.
 */
import type { Vault } from '@rollcall/hub/parts';
import type { Sqlite } from './database-server.ts';

export interface HostRow {
  readonly id: string;
  readonly status: 'invited' | 'active' | 'suspended' | 'evicted' | 'removed';
  readonly incarnation: number;
  readonly former_incarnation_until: number | null;
  readonly banned: number;
  readonly proven_version: number | null;
}

export interface HostKeyRow {
  readonly host: string;
  readonly fingerprint: string;
  readonly state: 'pinned' | 'pending' | 'observed' | 'approved';
  readonly public: Uint8Array | null;
  readonly first_use_until: number | null;
  readonly trust_source: string | null;
  readonly proofs: string | null;
}

export interface AssignmentRow {
  readonly host: string;
  readonly epoch: number;
  readonly revision: number;
  /** The versions that the host should accept, as a JSON array. */
  readonly accept: string;
  /** The version that the host should send. */
  readonly send: number;
  readonly issued_at: number;
  readonly acked_revision: number;
}

/** A join token. */
export interface TokenRow {
  readonly id: string;
  readonly host: string;
  readonly state: 'live' | 'used' | 'dead';
  readonly expires_at: number;
  readonly used_at: number | null;
}

export interface MasterVersionRow {
  readonly version: number;
  readonly state: 'current' | 'previous' | 'destroyed';
  readonly verify_until: number | null;
  /** `undefined` once destroyed. */
  readonly master: Uint8Array | undefined;
}

export interface RotationRow {
  readonly id: string;
  readonly secret: string;
  readonly from_version: number;
  readonly started_at: number;
  readonly to_version: number;
  readonly phase: string;
  readonly reason: string;
  readonly excluded: readonly string[];
  readonly paused_because: string | null;
  readonly deadline: number | null;
}

export interface TokenVersionRow {
  readonly secret: string;
  readonly version: number;
  readonly state: 'current' | 'next' | 'previous' | 'disabled' | 'destroyed';
  /** The time until which an operator has enabled this disabled version again, or `null`. */
  readonly enabled_until: number | null;
  /** `undefined` once destroyed. */
  readonly text: string | undefined;
}

export interface TokenAssignmentRow extends AssignmentRow {
  readonly secret: string;
}

export interface CutoverRow {
  /** The id of its rotation. */
  readonly rotation: string;
  readonly step: { readonly name: string };
  /** Present if the hub has rolled the cutover back by itself. */
  readonly failure?: { readonly code: string };
}

export interface StoreSnapshot {
  readonly hosts: ReadonlyMap<string, HostRow>;
  readonly hostKeys: readonly HostKeyRow[];
  /** Fingerprint of the pinned key by host. */
  readonly pins: ReadonlyMap<string, string>;
  /** Assignments of the master key, by host. */
  readonly assignments: ReadonlyMap<string, AssignmentRow>;
  /** Join tokens, by id. */
  readonly tokens: ReadonlyMap<string, TokenRow>;
  readonly masterVersions: ReadonlyMap<number, MasterVersionRow>;
  /** Rotations of the master key, newest last. */
  readonly rotations: readonly RotationRow[];
  /** The current version of each shared token. */
  readonly currentTokens: ReadonlyMap<string, number>;
  /** By `secret version`. */
  readonly tokenVersions: ReadonlyMap<string, TokenVersionRow>;
  /** The participants of each shared token, by secret. `*` stands for all hosts. */
  readonly participants: ReadonlyMap<string, ReadonlySet<string>>;
  /** By `secret host`. */
  readonly tokenAssignments: ReadonlyMap<string, TokenAssignmentRow>;
  /** The newest rotation of each shared token, by secret. */
  readonly tokenRotations: ReadonlyMap<string, RotationRow>;
  /** The newest cutover (a switch of all hosts at once) of each shared token, by secret. */
  readonly cutovers: ReadonlyMap<string, CutoverRow>;
  /** The time that the hub last stored, or 0 if it has stored none. */
  readonly clockFloorMs: number;
  /** The sequence number of the last audit record, or 0 if there is none. */
  readonly audit: number;
  /** How often a clock jump was accepted. Deadlines move with each one. */
  readonly timesAccepted: number;
}

type TokenTables = Pick<
  StoreSnapshot,
  'currentTokens' | 'tokenVersions' | 'participants' | 'tokenAssignments' | 'tokenRotations' | 'cutovers'
>;

const noTokens: TokenTables = {
  currentTokens: new Map(),
  tokenVersions: new Map(),
  participants: new Map(),
  tokenAssignments: new Map(),
  tokenRotations: new Map(),
  cutovers: new Map(),
};

export const emptySnapshot: StoreSnapshot = {
  hosts: new Map(),
  hostKeys: [],
  pins: new Map(),
  assignments: new Map(),
  tokens: new Map(),
  masterVersions: new Map(),
  rotations: [],
  ...noTokens,
  clockFloorMs: 0,
  audit: 0,
  timesAccepted: 0,
};

export type ReadSnapshot = () => StoreSnapshot;

export type RawRow = Readonly<Record<string, unknown>>;

/** Maps a forged row to its original, and any other row to itself. */
export type OriginalRow = (table: string, row: RawRow) => RawRow;

/**
 * Returns a synchronous function that reads a snapshot, in which forged rows appear with their original content. Do not
 * call that function during a transaction, because it would see uncommitted rows.
 */
export function createSnapshotReader(sqlite: Sqlite, vault: Vault, originalRow: OriginalRow): ReadSnapshot {
  const all = <Row>(sql: string) => {
    const statement = sqlite.prepare(sql);
    const [table = ''] = sql.split(' from ')[1]?.split(' ') ?? [];
    return () => (statement.all([]) as RawRow[]).map((row) => originalRow(table, row) as Row);
  };
  const hosts = all<HostRow>('select * from hosts order by id');
  const hostKeys = all<HostKeyRow>('select * from host_keys order by host, fingerprint');
  const assignments = all<TokenAssignmentRow>('select * from assignments order by secret, host');
  const tokens = all<TokenRow>('select * from join_tokens order by id');
  const versions = all<VersionRow>('select * from secret_versions order by secret, version');
  const rotations = all<Omit<RotationRow, 'excluded'> & { excluded_hosts: string }>(
    'select * from rotations order by to_version',
  );
  const clock = all<{ value: string }>("select * from meta where key = 'clock'");
  const audit = all<{ seq: number | null }>('select max(seq) as seq from audit');
  const accepted = all<{ n: number }>("select count(*) as n from audit where action = 'hub.time_accepted'");
  const open = createOpener(vault);
  const readTokens = createTokenReader(all, open);
  return () => {
    const keys = hostKeys();
    const [ofMaster, ofTokens] = partition(assignments());
    const [masterVersions, tokenVersions] = partition(versions());
    const [masters, tokenRotations] = partition(
      rotations().map((row) => ({ ...row, excluded: JSON.parse(row.excluded_hosts) as string[] })),
    );
    return {
      hosts: byKey(hosts(), (row) => row.id),
      hostKeys: keys,
      pins: new Map(keys.filter(({ state }) => state === 'pinned').map(({ host, fingerprint }) => [host, fingerprint])),
      assignments: byKey(ofMaster, (row) => row.host),
      tokens: byKey(tokens(), (row) => row.id),
      masterVersions: byKey(
        masterVersions.map((row) => ({
          version: row.version,
          state: row.state === 'next' || row.state === 'disabled' ? 'current' : row.state,
          // A version stays valid until the deadline of the rotation that replaced it.
          verify_until: masters.findLast(({ from_version }) => from_version === row.version)?.deadline ?? null,
          master: open(row),
        })),
        (row) => row.version,
      ),
      rotations: masters,
      ...readTokens(ofTokens, tokenVersions, tokenRotations),
      clockFloorMs: clock().map(({ value }) => (JSON.parse(value) as { floorMs: number }).floorMs)[0] ?? 0,
      audit: audit()[0]?.seq ?? 0,
      timesAccepted: accepted()[0]?.n ?? 0,
    };
  };
}

/** Whether the rotation has finished, either by completing or by rolling back. */
export function isOver({ phase }: Pick<RotationRow, 'phase'>): boolean {
  return phase === 'done' || phase === 'rolled_back';
}

/** Whether the rotation of a token still waits for an issuer to create its new version. */
export function lacksValue({ tokenVersions }: StoreSnapshot, { secret, phase, to_version }: RotationRow): boolean {
  return phase === 'planned' && tokenVersions.get(`${secret} ${to_version}`)?.state !== 'next';
}

type All = <Row>(sql: string) => () => readonly Row[];

interface VersionRow {
  readonly secret: string;
  readonly version: number;
  readonly state: TokenVersionRow['state'];
  readonly enabled_until: number | null;
  readonly value_ciphertext: Uint8Array | null;
}

type Open = (row: VersionRow) => Uint8Array | undefined;

/** Returns a function that decrypts a version's value and caches it. A destroyed version yields `undefined`. */
function createOpener(vault: Vault): Open {
  const opened = new Map<string, Uint8Array>();
  return ({ secret, version, value_ciphertext: ciphertext }) => {
    if (ciphertext === null) return undefined;
    const key = Buffer.from(ciphertext).toString('latin1');
    const place = { table: 'secret_versions', row: `${secret}/${version}`, column: 'value' };
    const value = opened.get(key) ?? vault.decrypt(place, ciphertext);
    opened.set(key, value);
    return value;
  };
}

function createTokenReader(all: All, open: Open) {
  const participants = all<{ secret: string; participant: string }>(
    'select * from participants order by secret, participant',
  );
  const cutovers = all<{ key: string; value: string }>("select * from meta where key glob 'cutover *' order by key");
  return (
    assignments: readonly TokenAssignmentRow[],
    versions: readonly VersionRow[],
    rotations: readonly RotationRow[],
  ): TokenTables => {
    if (versions.length === 0) return noTokens;
    const bySecret = new Map<string, Set<string>>(versions.map(({ secret }) => [secret, new Set()]));
    for (const { secret, participant } of participants()) bySecret.get(secret)?.add(participant);
    const current = versions.filter(({ state }) => state === 'current');
    return {
      currentTokens: new Map(current.map(({ secret, version }) => [secret, version])),
      tokenVersions: byKey(
        versions.map((row) => {
          const value = open(row);
          const text = value === undefined ? undefined : Buffer.from(value).toString('utf8');
          const { secret, version, state, enabled_until } = row;
          return { secret, version, state, enabled_until, text };
        }),
        ({ secret, version }) => `${secret} ${version}`,
      ),
      participants: bySecret,
      tokenAssignments: byKey(assignments, ({ secret, host }) => `${secret} ${host}`),
      // The rows are ordered by version, so the newest rotation wins.
      tokenRotations: byKey(rotations, ({ secret }) => secret),
      cutovers: new Map(
        cutovers().map(({ key, value }) => [key.slice('cutover '.length), JSON.parse(value) as CutoverRow]),
      ),
    };
  };
}

/** Splits the rows into those of the master key and those of all other secrets. */
function partition<Row extends { readonly secret: string }>(rows: readonly Row[]): [Row[], Row[]] {
  return [rows.filter(({ secret }) => secret === 'master'), rows.filter(({ secret }) => secret !== 'master')];
}

function byKey<Key, Row>(rows: readonly Row[], key: (row: Row) => Key): ReadonlyMap<Key, Row> {
  return new Map(rows.map((row) => [key(row), row]));
}
