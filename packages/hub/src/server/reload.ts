/**
 * Reloads the configuration file on SIGHUP. Some keys apply immediately; the log lists those that need a restart. An
 * invalid file changes nothing.
 */
import { isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { RecoveryPolicy } from '@rollcall/core/pins';
import { compareConfig, hubConfigTable } from '@rollcall/protocol';
import type { LeveledLog, LogLevel } from '@rollcall/protocol/adapters/log';
import type { Settings } from '../hub.ts';

export const DEFAULT_LOG_LEVEL: LogLevel = 'info';

/** The options that apply without a restart. */
export interface LiveOptions {
  readonly heartbeatMs?: number | undefined;
  readonly advertiseUrls?: readonly string[] | undefined;
  readonly leaseTimeoutMs?: number | undefined;
  readonly gracePeriodMs?: number | undefined;
  readonly quietWindowMs?: number | undefined;
  readonly certificateLifetimeMs?: number | undefined;
  readonly firstUseMinAgeMs?: number | undefined;
  readonly hostKeyMaxAgeMs?: number | undefined;
  readonly hostKeyOverlapMs?: number | undefined;
  readonly recovery?: RecoveryPolicy | undefined;
  readonly unverified?: Settings['unverified'];
  readonly podCallers?: Settings['podCallers'];
  readonly logLevel?: LogLevel | undefined;
}

export function settingsOf(options: LiveOptions): Settings {
  return {
    heartbeatMs: options.heartbeatMs ?? limits.heartbeatMs,
    advertiseUrls: options.advertiseUrls,
    leaseTimeoutMs: options.leaseTimeoutMs ?? limits.leaseTimeoutMs,
    gracePeriodMs: options.gracePeriodMs ?? limits.gracePeriodMs,
    quietWindowMs: options.quietWindowMs ?? limits.quietWindowMs,
    certificateLifetimeMs: options.certificateLifetimeMs ?? limits.hostCertificateLifetimeMs,
    firstUseMinAgeMs: options.firstUseMinAgeMs ?? limits.firstUseMinAgeMs,
    hostKeyMaxAgeMs: options.hostKeyMaxAgeMs,
    hostKeyOverlapMs: options.hostKeyOverlapMs,
    recovery: options.recovery ?? 'automatic',
    unverified: options.unverified,
    podCallers: options.podCallers,
  };
}

/** Reloads run serially. The returned promise never rejects, because the signal handler does not catch errors. */
export function createReload<Options extends LiveOptions>(
  started: Options & { readonly reload?: (() => Promise<Options>) | undefined },
  settings: Settings,
  log: LeveledLog,
): () => Promise<void> {
  let running: Options = started;
  let last = Promise.resolve();
  const once = async () => {
    if (started.reload === undefined)
      return log.warn('the hub has no configuration file to reload; start it with --config', { code: 'config_absent' });
    try {
      const next = await started.reload();
      const changes = compareConfig(
        hubConfigTable,
        running as Readonly<Record<string, unknown>>,
        next as Readonly<Record<string, unknown>>,
      );
      Object.assign(settings, settingsOf(next));
      log.setLevel(next.logLevel ?? DEFAULT_LOG_LEVEL);
      // Keep the running values of keys that need a restart, so that the next reload names them again.
      running = { ...running, ...liveOf(next) };
      log.info('configuration reloaded', { ...changes });
    } catch (error) {
      log.error(
        'the hub cannot load the configuration file, and keeps its current configuration; fix the file and reload',
        describe(error),
      );
    }
  };
  return () => {
    last = last.then(once);
    return last;
  };
}

function liveOf(options: LiveOptions): LiveOptions {
  const keys = [...Object.keys(settingsOf(options)), 'logLevel'] as (keyof LiveOptions)[];
  return Object.fromEntries(keys.map((key) => [key, options[key]]));
}

function describe(error: unknown): { readonly code: string; readonly problems?: readonly string[] } {
  if (!isRollcallError(error)) return { code: 'internal' };
  const problems = error.details['problems'] ?? error.details['reason'];
  return { code: error.code, ...(problems === undefined ? {} : { problems: [problems].flat().map(String) }) };
}
