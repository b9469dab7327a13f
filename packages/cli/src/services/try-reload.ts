/** Tests the reload of a file when it is connected, as the agent will run it. That also brings its program up to date. */
import { basename, dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Context } from '../verb.ts';
import type { AgentSetup } from './local-agent.ts';
import type { Settings } from './settings.ts';

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const COMPILED = ['.db', '.lmdb', '.cdb'];

/** Resolves to warnings, because the program may not have started yet. A file that is compiled from it has no such excuse. */
export async function tryReload(
  { io }: Context,
  { hasSystemd }: AgentSetup,
  { reload_command: given, reload_unit: unit }: Settings,
  files: readonly { readonly path: string }[],
): Promise<string[]> {
  if (!hasSystemd || (given ?? unit) === undefined) return [];
  const { runAsRoot, systemd } = await import('@rollcall/agent/internal/units');
  if (typeof unit === 'string' && (await systemd.show(unit))?.['ActiveState'] !== 'active') return [];
  const command = typeof unit === 'string' ? ['/usr/bin/systemctl', 'reload', '--', unit] : (given as string[]);
  const flag = unit === undefined ? '--reload-command' : '--reload-unit';
  const warnings: string[] = [];
  for (const { path } of unit === undefined ? files : files.slice(0, 1)) {
    const outcome = await runAsRoot(command, {
      environment: { PATH, ROLLCALL_TOKEN_FILE_NAME: basename(path), ROLLCALL_TOKEN_FILE_PATH: path },
      timeoutMs: limits.tokenFileReloadTimeoutMs,
      signal: new AbortController().signal,
    });
    if (outcome.kind === 'exited' && outcome.status === 0) continue;
    const how =
      outcome.kind === 'exited' ? `status ${outcome.status}` : 'cause' in outcome ? outcome.cause : outcome.kind;
    const names = await io.configFiles.list(dirname(path));
    if (COMPILED.some((suffix) => names.includes(basename(path) + suffix))) {
      const hint = 'Run the command yourself to see its error, and then connect the file again.';
      throw new RollcallError('token_file_reload_failed', { cause: `${flag}: ${how}`, hint });
    }
    warnings.push(`Warning: a test of ${flag} has failed (${how}). Fix that first, or the next rotation stops here.`);
  }
  return warnings;
}
