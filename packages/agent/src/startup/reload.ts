/** Reloads the configuration. Some settings apply immediately, and the others need a restart. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Log } from '@rollcall/core/ports';
import {
  type AgentReloadAnswer,
  agentConfigTable,
  compareConfig,
  type IssuerConfig,
  type TokenFileConfig,
} from '@rollcall/protocol';
import type { LogLevel } from '@rollcall/protocol/adapters/log';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import type { UnitConfig } from '@rollcall/protocol/internal/units';

/** Throws if the configuration is invalid, and then changes nothing. */
export type Reload = () => Promise<AgentReloadAnswer>;

/** Settings that apply without a restart. */
export interface LiveOptions {
  readonly logLevel?: LogLevel | undefined;
  readonly tokenFiles?: readonly TokenFileConfig[] | undefined;
  readonly units?: readonly UnitConfig[] | undefined;
  readonly checks?: readonly CheckConfig[] | undefined;
  readonly issuers?: readonly IssuerConfig[] | undefined;
  readonly scanPaths?: readonly string[] | undefined;
  readonly scanProcesses?: 'all' | 'none' | number | undefined;
  readonly scanNamespaces?: readonly string[] | undefined;
}

/** `take` applies the live settings. The result lists the changed settings that need a restart. */
export function createReload(
  started: LiveOptions & { readonly reload?: () => Promise<LiveOptions> },
  take: (next: LiveOptions) => unknown,
  log: Log,
): Reload {
  let running: LiveOptions = started;
  const reload: Reload = async () => {
    if (started.reload === undefined) {
      log.warn('the agent has no configuration file to reload; start it with --config', { code: 'config_absent' });
      throw new RollcallError('config_absent');
    }
    try {
      const next = await started.reload();
      const { changed, needRestart } = compareConfig(agentConfigTable, { ...running }, { ...next });
      const { logLevel, tokenFiles, units, checks, issuers, scanPaths, scanProcesses, scanNamespaces } = next;
      const live = { logLevel, tokenFiles, units, checks, issuers, scanPaths, scanProcesses, scanNamespaces };
      running = { ...running, ...live };
      await take(live);
      log.info('reloaded the configuration', { changed, needRestart });
      return { changed: [...changed], needRestart: [...needRestart] };
    } catch (error) {
      const problems = isRollcallError(error) ? error.details['problems'] : undefined;
      log.error('the agent cannot load the file and keeps its configuration; fix the file and reload', {
        code: isRollcallError(error) ? error.code : 'internal',
        ...(Array.isArray(problems) ? { problems: problems as readonly string[] } : {}),
      });
      throw error;
    }
  };
  // One at a time: a slow reload would otherwise apply the files that it read before a later change.
  let last: Promise<unknown> = Promise.resolve();
  // Requests that arrive during a reload share the next one.
  let waiting: Promise<AgentReloadAnswer> | undefined;
  return () => {
    waiting ??= last.then(() => {
      waiting = undefined;
      return reload();
    });
    last = waiting.catch(() => undefined);
    return waiting;
  };
}
