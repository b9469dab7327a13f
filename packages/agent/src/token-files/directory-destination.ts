/**
 * The `Destination` for token files that are directories on this host, from which programs read a secret. One instance
 * serves all of them.
 *
 * `attempt-token-file.ts` does the regular update from the host's assignment (the versions to accept and send). This
 * file adds three things: it skips the update if nothing has changed, it reports readers that an update may not reach,
 * and it empties any token file that still contains a revoked token, even at a path that is no longer configured.
 */
import type { Clock, Log } from '@rollcall/core/ports';
import { isDrop } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import { causeOf } from '../state/files-on-disk.ts';
import { type Attempt, type AttemptPorts, attemptTokenFile, failureOf, sweepTokenFile } from './attempt-token-file.ts';
import { checksTokens, lastPermissions, permissionsFor, templateNames } from './desired-token-file.ts';
import type { Destination, Holding, Stored } from './destination.ts';
import { inspectTokenFile } from './live-token-file.ts';
import { hasRevokedToken, type TokenFileRecord } from './plan-token-file.ts';
import { clearLeftovers, publish } from './publish.ts';
import { newDirectoryName } from './token-file-names.ts';
import { keepRecords, type RecordPorts } from './token-file-record.ts';
import { VerifiedFiles } from './verified-files.ts';
import { watchReaders } from './watch-readers.ts';

export interface DirectoryPorts extends RecordPorts, Pick<AttemptPorts, 'accounts' | 'random' | 'hubRoot' | 'host'> {
  readonly clock: Clock;
  readonly log: Log;
}

/** Creates the destination. `configured` returns the token directories that are currently configured. */
export function createDirectoryDestination(
  given: DirectoryPorts & { readonly uid: number },
  configured: () => readonly { readonly config: TokenFileConfig }[],
): Destination {
  const records = keepRecords(given, configured);
  const ports = { ...given, remember: records.remember, usableTemplates: new Map() };
  const { files, log } = ports;
  const readers = watchReaders(ports);
  const verified = new VerifiedFiles(files);
  /** The token files whose leftover directories have been removed once since they were configured. */
  const swept = new WeakSet<TokenFileConfig>();

  /**
   * Replaces the files with empty token lists if they contain a revoked token, regardless of the configuration. This is
   * the last resort when a regular update has not removed the token. Returns whether it emptied the files, and only
   * logs failures. `revoked` is set if a failed attempt may already have removed the files.
   */
  async function emptyIfRevoked(
    record: TokenFileRecord,
    assignments: Holding['assignments'],
    secret?: string,
    revoked?: Attempt['revoked'],
  ): Promise<boolean> {
    const { path, written } = record;
    const warn = (error: unknown) =>
      log.warn('the agent cannot check a token file for revoked tokens, or cannot empty it', {
        path,
        cause: causeOf(error),
      });
    try {
      const live = await inspectTokenFile(files, path);
      if (!(live.kind === 'absent' ? revoked : hasRevokedToken(assignments, written, live, secret))) return false;
      const directory = newDirectoryName(path, ports.hubRoot, ports.random);
      const replaces = live.kind === 'absent' ? 'nothing' : 'revoked';
      const permissions = revoked ?? (await lastPermissions(ports, record));
      const plan = { kind: 'empty', directory, permissions, replaces } as const;
      try {
        await publish(ports, record, plan);
      } finally {
        await clearLeftovers(ports, record).catch(warn);
      }
      log.warn('the agent emptied a token file that contained a revoked token; check its configuration and program', {
        path,
      });
      const emptied = { ...record, ...(written && { written: { ...written, directory } }), isEmptied: true };
      await records.remember(emptied, { isOptional: true });
      return true;
    } catch (error) {
      warn(error);
      return false;
    }
  }

  /** Attempts the regular update, and then empties the files if they still contain a revoked token. */
  async function update(config: TokenFileConfig, holding: Holding): Promise<Stored | 'later'> {
    const { name, path, secret } = config;
    await readers.before(path);
    const templates = templateNames(config, records.get(path));
    const attempt = await attemptTokenFile(ports, config, holding, records.get(path));
    if (attempt === 'later') return attempt;
    let { status } = attempt;
    const record = records.get(path) ?? { name, path, templates, isReloadDue: false };
    const isVerified = attempt.hasWritten && status.problem === undefined;
    if (!isVerified && (await emptyIfRevoked(record, holding.assignments, secret, attempt.revoked)))
      status = { ...status, state: 'unwritten', version: null, live: null };
    if (!swept.has(config)) await sweepTokenFile(ports, path, records.get(path));
    swept.add(config);
    return { status, hasWritten: attempt.hasWritten };
  }

  /** Runs `update`, unless the inputs and the files are unchanged since the last check. Then returns that status. */
  async function updateIfTouched(
    config: TokenFileConfig,
    holding: Holding,
  ): Promise<(Stored & { readonly isUntouched?: true }) | 'later'> {
    const assignment = holding.assignments.get(config.secret);
    const record = records.get(config.path);
    // A template and a certificate can change without the assignment.
    if (
      assignment === undefined ||
      assignment.revision !== record?.written?.revision ||
      config.template !== undefined
    ) {
      verified.forget(config);
      return update(config, holding);
    }
    const { permissions, error } = await permissionsFor(ports, config, record);
    const known = await verified.recall(config, [
      assignment,
      record,
      holding.isConfirmed,
      permissions.uid,
      permissions.gid,
      error,
    ]);
    if ('unchanged' in known) return { status: known.unchanged, hasWritten: false, isUntouched: true };
    const stored = await update(config, holding);
    if (stored !== 'later' && !stored.hasWritten) known.remember(stored.status);
    return stored;
  }

  return {
    refresh: records.refresh,
    async put(config, holding) {
      const { path, secret } = config;
      const templates = templateNames(config, records.get(path));
      const stored = await updateIfTouched(config, holding);
      if (stored === 'later') return stored;
      const { status, hasWritten, isUntouched = false } = stored;
      const assignment = holding.assignments.get(secret);
      const isDropped = assignment === undefined ? holding.identity === 'unassigned' : isDrop(assignment);
      const gaps = await readers.after({ path, templates, isDropped, isUntouched }, config, assignment);
      const warning = records.unreadable() === undefined ? undefined : failureOf(records.unreadable());
      return { status: gaps.length > 0 ? { ...status, gaps } : status, hasWritten, warning };
    },
    async revokeFormer(assignments) {
      const paths = new Set(configured().map(({ config }) => config.path));
      for (const record of records.all()) {
        if (paths.has(record.path)) continue;
        await readers.before(record.path);
        await emptyIfRevoked(record, assignments);
        await readers.after({ ...record, isDropped: false });
      }
    },
    storedVersion({ path }) {
      const { written, isEmptied = false } = records.get(path) ?? {};
      return (isEmptied ? undefined : written?.sameAs) ?? written?.directory ?? '';
    },
    async markLoaded({ path }) {
      const record = records.get(path);
      // If the record cannot be written, the program may be reloaded again after the agent restarts, which is harmless.
      if (record) await records.remember({ ...record, isReloadDue: false, isEmptied: false }, { isOptional: true });
    },
    isEmptied: ({ path }) => records.get(path)?.isEmptied === true,
    checksTokens: (config) => checksTokens(config, ports.usableTemplates.get(config.path)),
    ownerOf: async (config) => (await permissionsFor(ports, config, records.get(config.path))).permissions.uid,
  };
}
