/** Decides what to do with a token file, given the desired content, the record of the last write, and the files on disk. */

import type { Assignment } from '@rollcall/core/seal';
import type { LiveTokenFile } from './live-token-file.ts';
import { acceptedDigests, assignedDigests, type Projection, withdrawn } from './project-assignment.ts';

export interface WantedTokenFile {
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
}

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
}

export type TokenFileDecision = 'nothing' | 'write' | 'remove' | 'drifted' | 'newer' | 'in_the_way';

/**
 * `record` must belong to this path. `wanted` is `undefined` until the hub delivers the secret, and `dropped` once the
 * hub withdraws it. `knownToHub`: see `highestKnownToHub`.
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
  if (isNewer(Math.max(wanted.projection.version, knownToHub), record, live)) return 'newer';
  // A missing file is not drift. For example, a tmpfs is empty after every boot.
  if (live.kind === 'absent' || written === undefined || record?.writing !== undefined) return 'write';
  if (written.wanted !== wantedKey(wanted)) return 'write';
  if (isAsWritten(written, live)) return 'nothing';
  const { epoch, revision } = wanted.projection;
  return written.epoch === epoch && written.revision === revision ? 'drifted' : 'write';
}

/**
 * The highest version whose switch or rollback the hub knows. The hub may be restored too, so its confirmation covers
 * only the assignment. `isConfirmed`: the hub has confirmed the agent's state since the agent started.
 */
export function highestKnownToHub(held: Assignment | undefined, isConfirmed: boolean): number {
  if (!isConfirmed) return 0;
  // An identity has no assignment.
  if (held === undefined) return Number.POSITIVE_INFINITY;
  // A hub that only accepts a version may come from a backup of the accept phase, so only earlier versions count.
  const beforeAccepted = held.accept.map(({ version }) => version - 1);
  return Math.max(held.send ?? 0, ...beforeAccepted, ...(held.refuse ?? []).map(({ version }) => version));
}

/**
 * Whether the file is left over from a hub that this host used before. Each hub numbers its versions from 1, so the
 * file's version means nothing. A state that has written to the path has already replaced any such file.
 */
export function isOfFormerHub(live: LiveTokenFile, record: TokenFileRecord | undefined, hubPrefix: string): boolean {
  return live.kind === 'link' && record?.written === undefined && !live.target.startsWith(hubPrefix);
}

/** A later version in a directory that the record does not know suggests that the state comes from a backup. */
function isNewer(known: number, record: TokenFileRecord | undefined, live: LiveTokenFile): boolean {
  if (live.kind !== 'link' || live.target === record?.written?.directory || live.target === record?.writing)
    return false;
  return (live.content?.version ?? 0) > known;
}

/** Whether the files on disk accept a token that they must no longer accept. */
export function isRevoking({ projection }: WantedTokenFile, live: LiveTokenFile): boolean {
  const wanted = acceptedDigests(projection.content);
  return live.kind === 'link' && live.content?.accepted?.some((digest) => !wanted.includes(digest)) === true;
}

/**
 * Whether a file that is no longer configured accepts a token that the hub has revoked. A token that the assignment
 * lacks may also be newer than the assignment, if the agent's state comes from a backup.
 */
export function hasRevokedToken(held: Assignment, written: WrittenTokenFile, live: LiveTokenFile): boolean {
  if (live.kind !== 'link' || live.content === null) return false;
  const assigned = assignedDigests(held);
  const isLacking = (live.content.accepted ?? []).map((digest) => !assigned.includes(digest));
  const isBehind = held.epoch === written.epoch ? held.revision < written.revision : held.epoch < written.epoch;
  if (isBehind) return false;
  if (live.target === written.directory) return isLacking.includes(true);
  // The record is older than the file, so only the version of the token to send shows whether the assignment is newer.
  return isLacking[0] === true && (live.content.version ?? held.send) < held.send;
}

export function isAsWritten(written: WrittenTokenFile, live: LiveTokenFile): boolean {
  return (
    live.kind === 'link' &&
    live.target === written.directory &&
    live.content?.digest === written.digest &&
    live.content.looks === written.looks
  );
}

/** Covers every input of a token file. A different key requires a new directory. */
export function wantedKey({ projection, mode, uid, gid }: WantedTokenFile): string {
  return `${projection.secret} ${projection.digest} ${mode.toString(8)} ${uid ?? '-'} ${gid ?? '-'}`;
}

export function parseWantedKey(key: string): Omit<WantedTokenFile, 'projection'> & { readonly secret: string } {
  const [secret = '', , mode = '', uid = '-', gid = '-'] = key.split(' ');
  return {
    secret,
    mode: Number.parseInt(mode, 8),
    ...(uid === '-' ? {} : { uid: Number(uid) }),
    ...(gid === '-' ? {} : { gid: Number(gid) }),
  };
}
