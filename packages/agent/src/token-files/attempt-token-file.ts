/**
 * Makes one attempt to bring a token file up to date. A token file here is a symlink to a directory from which a
 * program reads a secret. `directory-destination.ts` calls this when the secret changes, and on periodic checks.
 *
 * An attempt inspects the path, computes the desired files from the host's assignment (the versions to accept and
 * send), lets `plan-token-file.ts` decide, and then writes or removes the files. Each write is recorded in the state
 * directory before and after it happens. Removing a revoked token has priority: it proceeds even if the template, the
 * owner's account or the state directory is unusable.
 */
import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Random } from '@rollcall/core/ports';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { isDiskFull, systemCode } from '../state/files-on-disk.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import {
  type DesiredPorts,
  type DesiredTokenFile,
  desiredState,
  lastPermissions,
  permissionsFor,
  templateNames,
} from './desired-token-file.ts';
import type { Holding, Stored } from './destination.ts';
import { hasPermissionsOf, inspectTokenFile, type LiveTokenFile, readLiveToken } from './live-token-file.ts';
import {
  findEquivalentDirectory,
  hasRevokedToken,
  highestKnownToHub,
  isAsWritten,
  isOfFormerHub,
  isRevoking,
  planTokenFile,
  secretOf,
  type TokenFileDecision,
  type TokenFileRecord,
  type WantedTokenFile,
  wantedKey,
} from './plan-token-file.ts';
import { assertSafeParent, clearLeftovers, publish } from './publish.ts';
import { hubPrefixOf, newDirectoryName, parentOf } from './token-file-names.ts';

export interface AttemptPorts extends DesiredPorts {
  readonly random: Random;
  /** Identifies the hub that the assignments come from. */
  readonly hubRoot: Uint8Array;
  /**
   * Stores a record durably. If that fails, rejects with `token_file_record_unusable` and keeps the previous record.
   * With `isOptional`, it keeps the new record in memory instead, and does not reject.
   */
  readonly remember: (record: TokenFileRecord, options?: { readonly isOptional: boolean }) => Promise<void>;
}

export interface Attempt extends Stored {
  /**
   * Set if the attempt tried to replace a revoked token: the permissions that the files had. The caller needs them to
   * write empty files, because on a full disk the attempt may have removed the old ones.
   */
  readonly revoked: Omit<WantedTokenFile, 'projection'> | undefined;
}

/**
 * Updates one token file, and returns its status. `record` describes the last write to its path. Returns `later` if a
 * write is due but `at.mayWrite` is false. Failures are part of the status, and are never thrown.
 */
export async function attemptTokenFile(
  ports: AttemptPorts,
  tokenFile: TokenFileConfig,
  at: Holding,
  record: TokenFileRecord | undefined,
): Promise<Attempt | 'later'> {
  const assignment = at.assignments.get(tokenFile.secret);
  const revision = assignment?.revision ?? null;
  let live: LiveTokenFile | undefined;
  let revoked: Attempt['revoked'];
  const result = (status: TokenFileState, hasWritten = false): Attempt => ({ status, hasWritten, revoked });
  try {
    live = await inspectTokenFile(ports.files, tokenFile.path);
    const wanted = await desiredState(ports, tokenFile, assignment ?? at.identity, record);
    const isObsolete = at.isConfirmed && isOfFormerHub(live, record, hubPrefixOf(tokenFile.path, ports.hubRoot));
    const knownToHub = isObsolete ? Number.POSITIVE_INFINITY : highestKnownToHub(assignment, at.isConfirmed);
    const decision = planTokenFile(wanted, record, live, knownToHub);
    if (wanted === 'dropped') return result(await drop(ports, tokenFile, { decision, record, live, revision }));
    const revokes = isRevoking(assignment, live);
    // With an unusable template or account, write only to remove a token. Other changes wait until that is fixed.
    const isWritable = wanted !== undefined && (wanted.fallback === undefined || revokes);
    if (decision === 'write' && isWritable) {
      if (!at.mayWrite) return 'later';
      const wasRevoked = hasRevokedToken(at.assignments, record?.written, live, tokenFile.secret);
      if (wasRevoked) revoked = await lastPermissions(ports, record ?? tokenFile);
      const written = await write(ports, tokenFile, { wanted, record, live, revokes, wasRevoked });
      const status = await stateOf(ports, tokenFile, { decision, record: written, live: undefined, revision });
      return result(withFallback(status, wanted), true);
    }
    const outcome = decision === 'write' ? 'failed' : decision;
    return result(withFallback(await stateOf(ports, tokenFile, { decision: outcome, record, live, revision }), wanted));
  } catch (error) {
    const status = await stateOf(ports, tokenFile, { decision: 'failed', record, live, revision });
    return result({ ...status, ...failureOf(error) });
  }
}

/**
 * Removes leftover directories of a token file, except the live and the recorded ones. Never rejects. After a failure,
 * the next write or start tries again.
 */
export function sweepTokenFile(ports: AttemptPorts, path: string, record: TokenFileRecord | undefined): Promise<void> {
  return clearLeftovers(ports, { path, templates: record?.templates ?? [] }, record?.written).catch(() => undefined);
}

interface Outcome {
  readonly decision: TokenFileDecision | 'failed';
  readonly record: TokenFileRecord | undefined;
  /** `undefined` after a write, which has already verified the files. */
  readonly live: LiveTokenFile | undefined;
  readonly revision: number | null;
}

/**
 * Handles a secret that is no longer assigned to this host. Removes the files before the program reloads, so that the
 * program cannot read the token again.
 */
async function drop(ports: AttemptPorts, tokenFile: TokenFileConfig, at: Outcome): Promise<TokenFileState> {
  const { name, path, reload } = tokenFile;
  let { record } = at;
  let failure: ReturnType<typeof failureOf> | undefined;
  if (at.decision === 'remove') {
    await publish(ports, { path, templates: templateNames(tokenFile, record) }, { kind: 'absent' });
    failure = await writeWithdrawal(ports, tokenFile, record).then(() => undefined, failureOf);
    // After a failure, `writing` makes the next attempt try again. Repeated failures do not reload the program again.
    const isRepeated = failure !== undefined && record?.writing === UNFINISHED_WITHDRAWAL && !record.isReloadDue;
    const unfinished = failure === undefined ? {} : { writing: UNFINISHED_WITHDRAWAL };
    record = { name, path, ...unfinished, templates: [], isReloadDue: reload !== undefined && !isRepeated };
    await ports.remember(record, { isOptional: true });
  }
  const status = await stateOf(ports, tokenFile, { ...at, record, decision: 'failed' });
  const isDue = record?.isReloadDue === true && reload !== undefined;
  const problem = isIdentity(tokenFile.secret) ? 'identity_not_assigned' : 'token_file_dropped';
  return { ...status, version: null, state: isDue ? 'unreloaded' : 'unwritten', problem, ...failure };
}

/** The value of `writing` in a record while the empty files for a withdrawn secret have yet to be written. */
const UNFINISHED_WITHDRAWAL = 'withdrawal';

/**
 * Writes empty token lists, so that a program that checks tokens stops accepting the old ones. Does nothing for a
 * send-only file or a certificate, if the parent directory is missing, or if something else is at the path.
 */
async function writeWithdrawal(ports: AttemptPorts, config: TokenFileConfig, record?: TokenFileRecord): Promise<void> {
  const { path, sendOnly, secret } = config;
  if (sendOnly || isIdentity(secret) || (await ports.files.inspectTarget(parentOf(path))).kind === 'absent') return;
  if ((await ports.files.inspect(path)).kind !== 'absent') return;
  const directory = newDirectoryName(path, ports.hubRoot, ports.random);
  const { permissions } = await permissionsFor(ports, config, record);
  await publish(ports, { path, templates: [] }, { kind: 'empty', directory, permissions, replaces: 'nothing' });
}

interface Writing {
  readonly wanted: DesiredTokenFile;
  readonly record: TokenFileRecord | undefined;
  readonly live: LiveTokenFile;
  /** Whether the write removes a token from the files. */
  readonly revokes: boolean;
  /** Whether it is certain that the hub has revoked that token. */
  readonly wasRevoked: boolean;
}

/** Writes the files to a new directory, switches the link to it, and returns the new record. Throws on failure. */
async function write(
  ports: AttemptPorts,
  tokenFile: TokenFileConfig,
  { wanted, record, live, revokes, wasRevoked }: Writing,
): Promise<TokenFileRecord> {
  const { name, path } = tokenFile;
  const { projection, validDigest, fallback: _, ...permissions } = wanted;
  const parent = await ports.files.inspectTarget(parentOf(path));
  if (parent.kind !== 'directory') throw new RollcallError('token_file_parent_missing', { directory: parentOf(path) });
  await assertSafeParent(ports, path);
  const directory = newDirectoryName(path, ports.hubRoot, ports.random);
  const replaces = live.kind === 'absent' ? 'nothing' : wasRevoked ? 'revoked' : 'valid';
  const plan = { kind: 'content', projection, directory, permissions, replaces } as const;
  const differsFromLive = live.kind !== 'link' || live.content?.digest !== projection.digest;
  // After a write that could not be recorded, the program may still use the recorded content.
  const isUnrecorded = record?.written !== undefined && record.written.digest !== projection.digest;
  const sameAs = findEquivalentDirectory(validDigest, record?.written, live);
  const isChanged = (differsFromLive || isUnrecorded) && sameAs === undefined;
  const isReloadDue = tokenFile.reload !== undefined && (isChanged || record?.isReloadDue === true);
  // A full state directory must not keep a disabled token valid.
  const recordOptions = { isOptional: revokes };
  const templates = templateNames(tokenFile, record);
  // Recorded before anything is written, so that the next start can finish or clean up after a crash.
  try {
    await ports.remember({ ...record, name, path, writing: directory, templates, isReloadDue }, recordOptions);
  } catch (error) {
    if (live.kind !== 'absent' || record?.written?.wanted !== wantedKey(wanted)) throw error;
    // The files disappeared, for example from `/run` after a reboot. Recreating them needs no new record.
    await publish(ports, record, { kind: 'absent' });
    await publish(ports, record, { ...plan, directory: record.written.directory });
    return { ...record, isReloadDue: tokenFile.reload !== undefined };
  }
  try {
    const { digest, looks } = await publish(ports, { path, templates }, plan);
    const { epoch, revision, version } = projection;
    // Keep the previous directory for its readers only if the permissions are unchanged. It may contain the current
    // token, which a user who has lost access could otherwise still read.
    const former = live.kind === 'link' && hasPermissionsOf(live.content, looks) ? { former: live.target } : {};
    const restart = { ...(validDigest && { validDigest }), ...(sameAs && { sameAs }) };
    const written = {
      epoch,
      revision,
      version,
      directory,
      digest,
      looks,
      wanted: wantedKey(wanted),
      ...former,
      ...restart,
    };
    const next = { name, path, written, templates, isReloadDue };
    await ports.remember(next, recordOptions);
    await sweepTokenFile(ports, path, next);
    return next;
  } catch (error) {
    // Frees the disk space. If this fails too, the next start removes the directory.
    await sweepTokenFile(ports, path, record);
    throw error;
  }
}

/** Builds the status after an attempt, including the token that programs now read from the path. */
async function stateOf(
  { files }: AttemptPorts,
  { name, path, secret, reload }: TokenFileConfig,
  at: Outcome,
): Promise<TokenFileState> {
  const { decision, record, revision } = at;
  // After `secret` has changed in the configuration, the files may still have the tokens of the previous one.
  const written = secretOf(record?.written) === secret ? record?.written : undefined;
  const isLive =
    written !== undefined &&
    (decision === 'write' || (at.live?.kind === 'link' && at.live.content?.digest === written.digest));
  const isInPlace =
    written !== undefined && (decision === 'write' || (at.live !== undefined && isAsWritten(written, at.live)));
  const version = isLive ? written.version : null;
  const status = { name, path, secret, version, revision, live: await readLiveToken(files, path) };
  if (decision === 'drifted') return { ...status, state: 'drifted', problem: 'token_file_drifted' };
  if (decision === 'newer') return { ...status, state: 'drifted', problem: 'token_file_newer' };
  if (decision === 'in_the_way') return { ...status, state: 'unwritten', problem: 'token_file_in_the_way' };
  if (decision === 'failed' || !isInPlace) return { ...status, state: 'unwritten' };
  return { ...status, state: record?.isReloadDue === true && reload !== undefined ? 'unreloaded' : 'reloaded' };
}

/**
 * Adds the problem to `status` if the template or an account was unusable. A due reload stays due unless the rendered
 * template is missing, because a program may not start without that file.
 */
function withFallback(status: TokenFileState, wanted: DesiredTokenFile | undefined): TokenFileState {
  if (wanted?.fallback === undefined) return status;
  const { error, hasTemplate } = wanted.fallback;
  const state = hasTemplate && status.state === 'unreloaded' ? 'unreloaded' : 'unwritten';
  return { ...status, state, ...failureOf(error) };
}

/**
 * Converts an error to the problem code and cause for a status. A `RollcallError` keeps its code. Any other error
 * becomes `token_file_disk_full` or `token_file_unwritable`.
 */
export function failureOf(error: unknown): { readonly problem: ErrorCode; readonly cause: string } {
  const cause = systemCode(error) ?? 'unknown';
  if (isRollcallError(error)) {
    const detail = error.details['cause'] ?? error.details['account'] ?? error.details['directory'];
    return { problem: error.code, cause: detail === undefined ? error.code : String(detail) };
  }
  return { problem: isDiskFull(cause) ? 'token_file_disk_full' : 'token_file_unwritable', cause };
}
