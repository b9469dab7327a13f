/** What must happen outside the namespaces of a site. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../e2e/harness/child.ts';
import { findTool } from '../../e2e/harness/tool.ts';
import { canBootMachines, check } from '../../e2e/package/machines.ts';

export const NEEDS = 'needs root, mmdebstrap, systemd-nspawn and ip';

export const canLaunch: boolean = canBootMachines && findTool('ip') !== undefined;

export async function buildDeb(dir: string): Promise<string> {
  const script = join(root, 'scripts/package/main.ts');
  await check(process.execPath, [script, '--arch', process.arch, '--no-image', '--out', dir]);
  return join(dir, readdirSync(dir).find((name) => name.endsWith('.deb')) ?? '');
}

/** From now on, SIGINT and SIGTERM abort the returned signal instead of ending this process. */
export function catchInterrupts(): AbortSignal {
  const stopping = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => stopping.abort(new Error('interrupted')));
  return stopping.signal;
}

/** Runs a script in namespaces of its own, so that its network and mounts end with it. Returns whether it succeeded. */
export async function launch(script: string, args: readonly string[], signal: AbortSignal): Promise<boolean> {
  if (signal.aborted) return false;
  // Ctrl-C must reach only that process, which saves the journals before it stops the hosts.
  const child = spawn('unshare', ['--net', '--mount', process.execPath, ...process.execArgv, script, ...args], {
    stdio: 'inherit',
    detached: true,
  });
  signal.addEventListener('abort', () => child.kill());
  const [code] = await once(child, 'exit');
  return code === 0;
}
