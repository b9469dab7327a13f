/** What `npm run field` runs. `docs/contributing/field.md` describes it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from '../e2e/harness/child.ts';
import { findTool } from '../e2e/harness/tool.ts';
import { canBootMachines, check } from '../e2e/package/machines.ts';
import { type Disk, prepareImage } from './harness/image.ts';
import { members } from './members.ts';

const USAGE = `Usage: npm run field -- [--short] [--deb FILE] [${[...members.keys()].join('|')}]...`;

const { values, positionals } = readArguments();
if (!positionals.every((name) => members.has(name))) refuse(USAGE);
if (!canBootMachines || findTool('ip') === undefined)
  refuse('The field suite needs root, mmdebstrap, systemd-nspawn and ip. On Debian 12, run .ci/install-tools.');

const stopping = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stopping.abort());

const scratch = mkdtempSync(join(tmpdir(), 'rollcall-field-'));
try {
  const deb = values.deb === undefined ? await buildDeb() : resolve(values.deb);
  for (const [name, member] of members) {
    if (positionals.length > 0 && !positionals.includes(name)) continue;
    const disk: Disk = values.short && member.isShortWithoutConda ? { packages: member.packages } : member;
    console.log(`${name}: preparing a disk with ${[...disk.packages, ...(disk.condaPackages ?? [])].join(', ')}`);
    const image = await prepareImage(disk);
    if (stopping.signal.aborted || !(await runMember(name, image, deb))) process.exitCode = 1;
  }
} finally {
  rmSync(scratch, { recursive: true });
}

async function buildDeb(): Promise<string> {
  console.log('building the Debian package');
  const script = join(root, 'scripts/package/main.ts');
  await check(process.execPath, [script, '--arch', process.arch, '--no-image', '--out', scratch]);
  return join(scratch, readdirSync(scratch).find((name) => name.endsWith('.deb')) ?? '');
}

/** Each member gets a process with namespaces of its own, so that its network and mounts end with it. */
async function runMember(name: string, image: string, deb: string): Promise<boolean> {
  const args = [name, values.short ? 'short' : 'whole', image, deb, join(scratch, name)];
  const script = join(import.meta.dirname, 'harness/run-member.ts');
  // Ctrl-C must reach only that process, which saves the journals before it stops the hosts.
  const child = spawn('unshare', ['--net', '--mount', process.execPath, script, ...args], {
    stdio: 'inherit',
    detached: true,
  });
  stopping.signal.addEventListener('abort', () => child.kill());
  const [code] = await once(child, 'exit');
  return code === 0;
}

function readArguments() {
  try {
    return parseArgs({ allowPositionals: true, options: { short: { type: 'boolean' }, deb: { type: 'string' } } });
  } catch {
    return refuse(USAGE);
  }
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}
