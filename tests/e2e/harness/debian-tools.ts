/** Finds a program on the PATH, or unpacks its Debian package into node_modules/.cache without installing it. */
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './child.ts';
import { findTool, runTool } from './tool.ts';

export interface Found {
  readonly program?: string;
  /** Why the program is unavailable. */
  readonly missing?: string;
}

interface Wanted {
  readonly name: string;
  /** The Debian package, and the program's path in it. */
  readonly package: string;
  readonly path: string;
  /** The argument that prints the version, used to check that the program runs. */
  readonly version: string;
}

const cache = join(root, 'node_modules', '.cache', 'rollcall');

/** Prometheus' own parser. */
export function findPromtool(): Promise<Found> {
  return find({ name: 'promtool', package: 'prometheus', path: 'usr/bin/promtool', version: '--version' });
}

export function findPrometheus(): Promise<Found> {
  return find({ name: 'prometheus', package: 'prometheus', path: 'usr/bin/prometheus', version: '--version' });
}

export function findNginx(): Promise<Found> {
  return find({ name: 'nginx', package: 'nginx', path: 'usr/sbin/nginx', version: '-v' });
}

/** `.ci/run` installs it: its libraries are in other packages. */
export async function findHaproxy(): Promise<Found> {
  const program = findTool('haproxy');
  return program === undefined ? { missing: 'haproxy is not installed' } : { program };
}

export function findCaddy(): Promise<Found> {
  return find({ name: 'caddy', package: 'caddy', path: 'usr/bin/caddy', version: 'version' });
}

async function find(wanted: Wanted): Promise<Found> {
  const { name, version } = wanted;
  const cached = join(cache, name);
  const installed = findTool(name);
  if (installed !== undefined) return { program: installed };
  if (await works(cached, version)) return { program: cached };
  const aptGet = findTool('apt-get');
  const dpkg = findTool('dpkg');
  if (aptGet === undefined || dpkg === undefined)
    return { missing: `neither ${name} nor apt-get and dpkg are installed` };
  mkdirSync(cache, { recursive: true });
  const dir = mkdtempSync(join(cache, `${name}-`));
  try {
    return await unpack(wanted, cached, { aptGet, dpkg, dir });
  } catch (error) {
    return { missing: String((error as Error).message) };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

interface Unpacking {
  readonly aptGet: string;
  readonly dpkg: string;
  /** Empty, and deleted afterwards. */
  readonly dir: string;
}

async function unpack(wanted: Wanted, cached: string, { aptGet, dpkg, dir }: Unpacking): Promise<Found> {
  const options = ['-q', '-o', 'Acquire::Retries=0', '-o', 'Acquire::http::Timeout=10'];
  const fetched = await runTool(aptGet, [...options, 'download', wanted.package], { cwd: dir, withinMs: 90_000 });
  const file = readdirSync(dir).find((name) => name.endsWith('.deb'));
  if (fetched.code !== 0 || file === undefined) {
    return {
      missing: `cannot download the Debian package ${wanted.package}: ${fetched.stderr.trim().split('\n').at(-1)}`,
    };
  }
  const unpacked = await runTool(dpkg, ['-x', file, 'x'], { cwd: dir, withinMs: 60_000 });
  const program = join(dir, 'x', wanted.path);
  if (unpacked.code !== 0 || !(await works(program, wanted.version)))
    return { missing: 'the unpacked program does not run' };
  // A concurrent run may have cached the same file already.
  renameSync(program, cached);
  return { program: cached };
}

async function works(program: string, version: string): Promise<boolean> {
  return runTool(program, [version]).then(
    ({ code }) => code === 0,
    () => false,
  );
}
