/** Updates one token file, and returns its state. Failures are part of that state and are never thrown. */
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
   * Stores a record durably. On `token_file_record_unusable`, the previous record remains. With `isOptional`, the new
   * record is kept in memory instead.
   */
  readonly remember: (record: TokenFileRecord, options?: { readonly isOptional: boolean }) => Promise<void>;
}

export interface Attempt extends Stored {
  /** The permissions of the files, if the attempt has tried to replace a revoked token. On a full disk, they may be gone. */
  readonly revoked: Omit<WantedTokenFile, 'projection'> | undefined;
}

export async function attemptTokenFile(
  ports: AttemptPorts,
  tokenFile: TokenFileConfig,
  at: Holding,
  record: TokenFileRecord | undefined,
): Promise<Attempt | 'later'> {
  const held = at.assignments.get(tokenFile.secret);
  const revision = held?.revision ?? null;
  let live: LiveTokenFile | undefined;
  let revoked: Attempt['revoked'];
  const result = (status: TokenFileState, hasWritten = false): Attempt => ({ status, hasWritten, revoked });
  try {
    live = await inspectTokenFile(ports.files, tokenFile.path);
    const wanted = await desiredState(ports, tokenFile, held ?? at.identity, record);
    const isObsolete = at.isConfirmed && isOfFormerHub(live, record, hubPrefixOf(tokenFile.path, ports.hubRoot));
    const knownToHub = isObsolete ? Number.POSITIVE_INFINITY : highestKnownToHub(held, at.isConfirmed);
    const decision = planTokenFile(wanted, record, live, knownToHub);
    if (wanted === 'dropped') return result(await drop(ports, tokenFile, { decision, record, live, revision }));
    const revokes = isRevoking(held, live);
    // An unusable template or account must not keep a disabled token valid. Every other change waits for the repair.
    if (decision === 'write' && wanted !== undefined && (wanted.fallback === undefined || revokes)) {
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

/** Best-effort cleanup that keeps the recorded directories. After a failure, the next write or start tries again. */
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

/** Removes the files before the program reloads, so that the program cannot read the dropped token again. */
async function drop(ports: AttemptPorts, tokenFile: TokenFileConfig, at: Outcome): Promise<TokenFileState> {
  const { name, path, reload } = tokenFile;
  let { record } = at;
  let failure: ReturnType<typeof failureOf> | undefined;
  if (at.decision === 'remove') {
    await publish(ports, { path, templates: templateNames(tokenFile, record) }, { kind: 'absent' });
    failure = await writeWithdrawal(ports, tokenFile, record).then(() => undefined, failureOf);
    // After a failure, `writing` makes the next attempt try again. Repeated failures do not reload the program again.
    const isRepeated = failure !== undefined && record?.writing === UNFINISHED && !record.isReloadDue;
    const unfinished = failure === undefined ? {} : { writing: UNFINISHED };
    record = { name, path, ...unfinished, templates: [], isReloadDue: reload !== undefined && !isRepeated };
    await ports.remember(record, { isOptional: true });
  }
  const status = await stateOf(ports, tokenFile, { ...at, record, decision: 'failed' });
  const isDue = record?.isReloadDue === true && reload !== undefined;
  const problem = isIdentity(tokenFile.secret) ? 'identity_not_assigned' : 'token_file_dropped';
  return { ...status, version: null, state: isDue ? 'unreloaded' : 'unwritten', problem, ...failure };
}

const UNFINISHED = 'withdrawal';

/** Does nothing if something else is at the path. */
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
  /** The write takes a token out of the files. With `wasRevoked`, the hub has certainly revoked that token. */
  readonly revokes: boolean;
  readonly wasRevoked: boolean;
}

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
  const isOther = live.kind !== 'link' || live.content?.digest !== projection.digest;
  // After a write that could not be recorded, the program may still use the recorded content.
  const isUnrecorded = record?.written !== undefined && record.written.digest !== projection.digest;
  const sameAs = findEquivalentDirectory(validDigest, record?.written, live);
  const isChanged = (isOther || isUnrecorded) && sameAs === undefined;
  const isReloadDue = tokenFile.reload !== undefined && (isChanged || record?.isReloadDue === true);
  // A full state directory must not keep a disabled token valid.
  const recording = { isOptional: revokes };
  const templates = templateNames(tokenFile, record);
  // Recorded before anything is written, so that the next start can finish or clean up after a crash.
  try {
    await ports.remember({ ...record, name, path, writing: directory, templates, isReloadDue }, recording);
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
    // The previous directory may contain the current token, so it must not outlast its permissions.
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
    await ports.remember(next, recording);
    await sweepTokenFile(ports, path, next);
    return next;
  } catch (error) {
    // Frees the disk space. If this fails too, the next start removes the directory.
    await sweepTokenFile(ports, path, record);
    throw error;
  }
}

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

/** Reports the cause of a fallback. A program may not start without its rendered template, so a reload needs that file. */
function withFallback(status: TokenFileState, wanted: DesiredTokenFile | undefined): TokenFileState {
  if (wanted?.fallback === undefined) return status;
  const { error, hasTemplate } = wanted.fallback;
  const state = hasTemplate && status.state === 'unreloaded' ? 'unreloaded' : 'unwritten';
  return { ...status, state, ...failureOf(error) };
}

export function failureOf(error: unknown): { readonly problem: ErrorCode; readonly cause: string } {
  const cause = systemCode(error) ?? 'unknown';
  if (isRollcallError(error)) {
    const detail = error.details['cause'] ?? error.details['account'] ?? error.details['directory'];
    return { problem: error.code, cause: detail === undefined ? error.code : String(detail) };
  }
  return { problem: isDiskFull(cause) ? 'token_file_disk_full' : 'token_file_unwritable', cause };
}
