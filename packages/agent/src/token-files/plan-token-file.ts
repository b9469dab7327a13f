/**
 * Pure functions that decide what to do with a token file: a symlink to a directory from which a program reads a
 * secret. `attempt-token-file.ts` carries out the decision.
 *
 * They compare `wanted` (the desired files), `record` (what the agent last wrote) and `live` (what is on disk now). The
 * desired files come from the host's assignment, which lists the versions of the secret to accept and send. Assignments
 * are ordered by epoch, and then by revision. Either the agent's state or the hub may have been restored from a backup,
 * so the files on disk can be newer than the assignment.
 */

import { type Assignment, isDrop } from '@rollcall/core/seal';
import type { LiveContent, LiveTokenFile } from './live-token-file.ts';
import { assignedDigests, type Projection, withdrawn } from './project-assignment.ts';

export interface WantedTokenFile {
  /** The files to write, with their digest and the version that they are for. */
  readonly projection: Projection;
  readonly mode: number;
  /** If absent, the file keeps its default owner. */
  readonly uid?: number;
  readonly gid?: number;
}

/** What the agent last wrote to the path. Survives restarts. */
export interface WrittenTokenFile {
  readonly epoch: number;
  readonly revision: number;
  readonly version: number;
  /** Base name of the directory, which is a sibling of the link. */
  readonly directory: string;
  readonly digest: string;
  /** Owners and modes of the directory and its files, as read before the link was switched. */
  readonly looks: string;
  /** The `wantedKey` of this write. */
  readonly wanted: string;
  /** The previous directory, which a reader may still be using. */
  readonly former?: string;
  /** For a program that is restarted: the digest that the content would have without its disabled versions. */
  readonly validDigest?: string;
  /** Set if this write needed no restart: the last directory that did need one. */
  readonly sameAs?: string;
}

/** What the agent remembers about a path. It belongs to the path, so it outlasts every change to the configuration. */
export interface TokenFileRecord {
  readonly name: string;
  readonly path: string;
  readonly written?: WrittenTokenFile;
  /** The directory being written. After a crash, the link may point to it or to the previous one. */
  readonly writing?: string;
  /** File names of rendered templates, so that the agent can remove them later. */
  readonly templates: readonly string[];
  /** The content has changed and the program has not been reloaded yet. */
  readonly isReloadDue: boolean;
  /** The agent has emptied the file because of a revoked token, and the program has not been reloaded yet. */
  readonly isEmptied?: boolean;
}

/**
 * What to do with a token file. With the last three, the agent leaves the path alone and reports a problem.
 * - `nothing`, `write`, `remove`: the action to take.
 * - `drifted`: someone has changed the files since the agent wrote them for this assignment.
 * - `newer`: the files contain a later version than the agent and the hub know.
 * - `in_the_way`: the path is occupied by something that no agent created.
 */
export type TokenFileDecision = 'nothing' | 'write' | 'remove' | 'drifted' | 'newer' | 'in_the_way';

/**
 * Decides what to do with one token file. `record` must belong to its path. `wanted` is `undefined` until the hub
 * delivers the secret, and `dropped` once the hub withdraws it. `knownToHub` is the result of `highestKnownToHub`.
 *
 * Deleted files are written again. Modified files stay until the assignment or the desired files change.
 */
export function planTokenFile(
  wanted: WantedTokenFile | 'dropped' | undefined,
  record: TokenFileRecord | undefined,
  live: LiveTokenFile,
  knownToHub: number,
): TokenFileDecision {
  const written = record?.written;
  const isKnown = written !== undefined || record?.writing !== undefined;
  // Remove only files that an agent wrote.
  if (wanted === 'dropped') {
    const hasTokens = live.kind === 'link' && live.isOurName && live.content?.digest !== withdrawn.digest;
    return isKnown || hasTokens ? 'remove' : 'nothing';
  }
  if (live.kind === 'foreign') return 'in_the_way';
  // A link with our naming scheme but no record is safe to replace: an earlier agent lost its state directory.
  if (live.kind === 'link' && !isKnown && !live.isOurName) return 'in_the_way';
  if (wanted === undefined) return 'nothing';
  if (isNewer(wanted.projection, knownToHub, record, live)) return 'newer';
  // A missing file is not drift. For example, a tmpfs is empty after every boot.
  if (live.kind === 'absent' || written === undefined || record?.writing !== undefined) return 'write';
  if (written.wanted !== wantedKey(wanted)) return 'write';
  if (isAsWritten(written, live)) return 'nothing';
  if (live.target === written.directory && lacksFiles(written, live.content)) return 'write';
  const { epoch, revision } = wanted.projection;
  return written.epoch === epoch && written.revision === revision ? 'drifted' : 'write';
}

/** Whether the directory or one of the written files is missing. `looks` lists the directory, and then each file. */
function lacksFiles({ looks }: WrittenTokenFile, live: LiveContent | null): boolean {
  const [, ...names] = looks.split(/=\d+:\d+:\d+ ?/).slice(0, -1);
  return live === null || names.some((name) => live.names?.includes(name) === false);
}

/**
 * Returns the highest version that the agent may replace with an older one, because the hub is known to have switched
 * to it or rolled it back. The hub may itself be restored from a backup, so its confirmation covers only the versions
 * in the assignment.
 *
 * Returns 0 until `isConfirmed`, which means that the hub has confirmed the agent's state since the agent started.
 */
export function highestKnownToHub(held: Assignment | undefined, isConfirmed: boolean): number {
  if (!isConfirmed) return 0;
  // A service identity has no assignment, and its certificates have no version numbers to protect.
  if (held === undefined) return Number.POSITIVE_INFINITY;
  // If a version is accepted but not yet sent, the hub may come from a backup that was made before the switch to it. So
  // only the versions before it count.
  const beforeAccepted = held.accept.map(({ version }) => version - 1);
  return Math.max(held.send ?? 0, ...beforeAccepted, ...(held.refuse ?? []).map(({ version }) => version));
}

/**
 * Whether the file is left over from a hub that this host used before. Each hub numbers its versions from 1, so the
 * file's version then means nothing. `hubPrefix` begins the names of the directories written for the current hub. If
 * the record has a write, that write has already replaced any such file.
 */
export function isOfFormerHub(live: LiveTokenFile, record: TokenFileRecord | undefined, hubPrefix: string): boolean {
  return live.kind === 'link' && record?.written === undefined && !live.target.startsWith(hubPrefix);
}

/**
 * Whether the link points to an unrecorded directory with a later version than the agent and the hub know. That
 * suggests that the agent's state comes from a backup.
 */
function isNewer(
  { secret, version }: Projection,
  knownToHub: number,
  record: TokenFileRecord | undefined,
  live: LiveTokenFile,
): boolean {
  if (live.kind !== 'link' || live.target === record?.written?.directory || live.target === record?.writing)
    return false;
  // Versions of different secrets cannot be compared.
  return (live.content?.secret ?? secret) === secret && (live.content?.version ?? 0) > Math.max(version, knownToHub);
}

/** Whether the files contain a token that the assignment does not accept, so that a write would remove it. */
export function isRevoking(held: Assignment | undefined, live: LiveTokenFile): boolean {
  const assigned = held === undefined ? [] : assignedDigests(held);
  return live.kind === 'link' && live.content?.tokens?.some((digest) => !assigned.includes(digest)) === true;
}

/**
 * Whether the files contain a token that the hub has revoked. It is not enough that the assignment lacks the token,
 * because the token may be newer than an assignment that was restored from a backup.
 *
 * The files' secret is taken from the record or from the files themselves. `configuredSecret` is the last resort,
 * because the configuration may now specify another secret, or none.
 */
export function hasRevokedToken(
  assignments: ReadonlyMap<string, Assignment>,
  written: WrittenTokenFile | undefined,
  live: LiveTokenFile,
  configuredSecret?: string,
): boolean {
  if (live.kind !== 'link' || live.content === null) return false;
  const { digest, version, tokens = [], versions = [] } = live.content;
  const isRecorded = live.target === written?.directory;
  const secret = (isRecorded ? undefined : live.content.secret) ?? secretOf(written) ?? configuredSecret;
  const held = secret === undefined ? undefined : assignments.get(secret);
  if (held === undefined || !isRevoking(held, live)) return false;
  if (written !== undefined && secret === secretOf(written)) {
    // Positive if the assignment is newer than the recorded write, and negative if it is older.
    const lead = held.epoch - written.epoch || held.revision - written.revision;
    if (lead < 0) return false;
    // A modified file stays until the assignment changes.
    if (isRecorded) return lead > 0 || digest === written.digest;
  }
  // The record is older than the file, so only the versions of its tokens show whether the assignment is newer.
  const assigned = assignedDigests(held);
  const isEarlier = (at: number) => ((at === 0 ? version : versions[at]) ?? held.send) < held.send;
  return isDrop(held) || tokens.some((token, at) => !assigned.includes(token) && isEarlier(at));
}

/** Returns the name of the secret in a recorded write, or `undefined` if there is no such write. */
export function secretOf(written: WrittenTokenFile | undefined): string | undefined {
  return written === undefined ? undefined : parseWantedKey(written.wanted).secret;
}

/** Whether the link's target, the content and the permissions are all as the agent recorded them. */
export function isAsWritten(written: WrittenTokenFile, live: LiveTokenFile): boolean {
  return (
    live.kind === 'link' &&
    live.target === written.directory &&
    live.content?.digest === written.digest &&
    live.content.looks === written.looks
  );
}

/** Returns a string that covers the secret, content and permissions. A different key requires a new directory. */
export function wantedKey({ projection, mode, uid, gid }: WantedTokenFile): string {
  return `${projection.secret} ${projection.digest} ${mode.toString(8)} ${uid ?? '-'} ${gid ?? '-'}`;
}

/** Extracts the secret's name and the permissions from a result of `wantedKey`. */
export function parseWantedKey(key: string): Omit<WantedTokenFile, 'projection'> & { readonly secret: string } {
  const [secret = '', , mode = '', uid = '-', gid = '-'] = key.split(' ');
  return {
    secret,
    mode: Number.parseInt(mode, 8),
    ...(uid === '-' ? {} : { uid: Number(uid) }),
    ...(gid === '-' ? {} : { gid: Number(gid) }),
  };
}

/**
 * Returns the last directory that needed a restart, if the new content differs from the intact live files at most in
 * its disabled versions. Otherwise returns `undefined`. Disabled versions only help to identify refused callers, so a
 * change in them alone is not worth a restart.
 */
export function findEquivalentDirectory(
  validDigest: string | undefined,
  written: WrittenTokenFile | undefined,
  live: LiveTokenFile,
): string | undefined {
  if (validDigest === undefined || written?.validDigest !== validDigest || !isAsWritten(written, live))
    return undefined;
  return written.sameAs ?? written.directory;
}
