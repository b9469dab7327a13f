/** Runs one reload of a token file's program. Failures are returned and never thrown. */
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import { isIdentity, type TokenFileConfig, type TokenFileReload } from '@rollcall/protocol';
import { type DesiredPorts, permissionsFor } from './desired-token-file.ts';
import type { TokenFileRecord } from './plan-token-file.ts';
import { type Failure, failureOf, type ReloadPorts, reloadProgram } from './reload-program.ts';

/** `isUrgent` is a function, because a deadline can pass while the drain runs. */
export async function runReload(
  ports: ReloadPorts & DesiredPorts & { readonly clock: Clock; readonly log: Log },
  config: TokenFileConfig & { readonly reload: TokenFileReload },
  record: TokenFileRecord | undefined,
  { signal, isUrgent }: { readonly signal: AbortSignal; readonly isUrgent: () => boolean },
): Promise<Failure | undefined> {
  const skipsDrain = ({ problem, cause }: Failure) => {
    if (!isUrgent()) return false;
    const fields = { tokenFile: config.name, code: problem, cause };
    ports.log.warn('the agent restarts an undrained program because it has a revoked token; fix drain_command', fields);
    return true;
  };
  try {
    const { permissions } = await permissionsFor(ports, config, record);
    await reloadProgram(ports, config, { ownerId: permissions.uid, signal, skipsDrain });
    if (isIdentity(config.secret)) await ports.clock.sleep(limits.identityReloadSettleMs, signal);
    return undefined;
  } catch (error) {
    return failureOf(error);
  }
}
