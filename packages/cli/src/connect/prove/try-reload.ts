/** Tests the reload of a file when it is connected, as the agent will run it. That also brings its program up to date. */

import { basename, dirname } from 'node:path';
import type { RunOutcome } from '@rollcall/agent/internal/units';
import { RollcallError } from '@rollcall/core/errors';
import { isUserUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Settings } from '../../services/settings.ts';
import type { Context } from '../../verb.ts';

const COMPILED = ['.db', '.lmdb', '.cdb'];
/** A reload by signal returns before the program has read its files. */
const READ_WITHIN_MS = 2_000;

/** Resolves to warnings, because the program may not have started yet. Throws if a compiled map would stay old. */
export async function tryReload(
  context: Context,
  { hasSystemd }: AgentSetup,
  { reload_command: command, reload_unit: unit }: Settings,
  paths: readonly string[],
): Promise<string[]> {
  if (!hasSystemd || paths.length === 0) return [];
  if (typeof unit === 'string') return tryUnit(context, unit, paths);
  const warnings: string[] = [];
  for (const path of Array.isArray(command) ? paths : []) {
    const failure = await run(command as string[], path);
    if (failure === undefined) continue;
    const names = await context.io.configFiles.list(dirname(path));
    if (COMPILED.some((suffix) => names.includes(basename(path) + suffix))) {
      const hint = 'Run the command yourself to see its error, and then connect the file again.';
      throw new RollcallError('token_file_reload_failed', { cause: `--reload-command: ${failure}`, hint });
    }
    warnings.push(warn('--reload-command', failure));
  }
  return warnings;
}

async function tryUnit({ io }: Context, unit: string, paths: readonly string[]): Promise<string[]> {
  const { runUserSystemctl, systemd } = await import('@rollcall/agent/internal/units');
  if ((await systemd.show(unit))?.['ActiveState'] !== 'active') return [];
  const { result: failure, openers } = await io.machine.watchOpeners(paths, async () => {
    const found = isUserUnit(unit)
      ? describeFailure(await runUserSystemctl(['reload'], unit))
      : await run(['/usr/bin/systemctl', 'reload', '--', unit], '');
    await io.clock.sleep(READ_WITHIN_MS);
    return found;
  });
  if (failure !== undefined) return [warn('--reload-unit', failure)];
  return paths
    .filter((path) => openers && [...(openers.get(path) ?? [])].every((one) => one === 'rollcall-agent.service'))
    .map(
      (path) =>
        `Warning: ${unit} did not open ${path} when it reloaded. If it reads the file only at startup, use --restart-unit.`,
    );
}

/** Resolves to how the command has failed, if it has. */
async function run(command: readonly string[], path: string): Promise<string | undefined> {
  const { runAsRoot, SYSTEM_PATH } = await import('@rollcall/agent/internal/units');
  const outcome = await runAsRoot(command, {
    environment: { PATH: SYSTEM_PATH, ROLLCALL_TOKEN_FILE_NAME: basename(path), ROLLCALL_TOKEN_FILE_PATH: path },
    timeoutMs: limits.tokenFileReloadTimeoutMs,
    signal: new AbortController().signal,
  });
  return describeFailure(outcome);
}

function describeFailure(outcome: RunOutcome): string | undefined {
  if (outcome.kind === 'exited') return outcome.status === 0 ? undefined : `status ${outcome.status}`;
  return outcome.kind === 'not_started' ? outcome.cause : outcome.kind;
}

function warn(flag: string, failure: string): string {
  return `Warning: a test of ${flag} has failed (${failure}). Fix that first, or the next rotation will stop at this reload.`;
}
