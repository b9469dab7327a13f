/** The packaged unit lets the agent write only in some folders. A drop-in adds the folder of a managed file. */

import { hash } from 'node:crypto';
import { dirname } from 'node:path';
import { generatedText } from '@rollcall/protocol';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

const UNIT = 'rollcall-agent.service';
/** As `ReadWritePaths` in that unit. */
const WRITABLE = /^\/(?:etc|run|tmp|var|opt|srv)\//;

export function isSandboxed({ hasSystemd }: AgentSetup, path: string): boolean {
  return hasSystemd && !WRITABLE.test(path);
}

export async function allowWrites({ io }: Context, setup: AgentSetup, path: string): Promise<void> {
  if (!isSandboxed(setup, path) || !(await io.machine.hasUnit(UNIT))) return;
  const folder = JSON.stringify(`-${await findStableFolder(io, dirname(path))}`).replaceAll('%', '%%');
  // For the same path, ProtectHome would win.
  const home = dirname(path) === '/root' ? ['ProtectHome=no', 'ReadOnlyPaths=-/home -/run/user'] : [];
  const text = generatedText('[Service]', `ReadWritePaths=${folder}`, home);
  if (!(await io.configFiles.put({ path: dropInOf(path), text }))) return;
  await io.machine.systemctl(['daemon-reload']);
  await io.machine.systemctl(['restart'], UNIT);
}

/**
 * Resolves to the outermost folder of this path that root does not own, such as a home directory, or else to `folder`.
 * Its owner can turn any folder below it into a loop of links, with which systemd would not start the agent.
 */
async function findStableFolder(io: Context['io'], folder: string): Promise<string> {
  if (dirname(folder) === folder) return folder;
  const outer = await findStableFolder(io, dirname(folder));
  const found = await io.files.stat(outer).catch(() => undefined);
  return (found?.uid ?? 0) === 0 ? folder : outer;
}

/** Takes effect at the agent's next start. */
export async function forbidWrites({ io }: Context, setup: AgentSetup, path: string): Promise<void> {
  if (!isSandboxed(setup, path) || (await io.configFiles.read(dropInOf(path))) === undefined) return;
  await io.configFiles.remove(dropInOf(path));
  await io.machine.systemctl(['daemon-reload']);
}

function dropInOf(path: string): string {
  return `/etc/systemd/system/${UNIT}.d/file-${hash('sha256', path).slice(0, 8)}.conf`;
}
