/** Builds the releases in `releases.json` from the Git history. */
import { execFile, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'rolldown';
import { confineSearch } from './confine-search.ts';

export interface Release {
  readonly name: string;
  readonly commit: string;
}

const root = join(import.meta.dirname, '../../..');
const BUNDLE = 'packages/cli/dist/bundle';

/** Oldest first. */
export const releases: readonly Release[] = JSON.parse(readFileSync(join(root, 'releases.json'), 'utf8'));

/** That release and all later ones. */
export function releasesSince(first: string): readonly Release[] {
  return releases.slice(releases.findIndex(({ name }) => name === first));
}

/** False in a shallow clone or a source archive. */
export function hasCommit(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status === 0;
}

/** Returns the main file of the release's command. The build stays in `cache/COMMIT` for later calls. */
export async function buildRelease(
  commit: string,
  cache: string = join(root, 'node_modules/.cache/releases'),
): Promise<string> {
  const dir = join(cache, commit);
  if (!existsSync(dir)) {
    mkdirSync(cache, { recursive: true });
    const draft = mkdtempSync(`${dir}-`);
    try {
      await checkOut(commit, draft);
      await bundle(draft);
      renameSync(draft, dir);
    } catch (error) {
      rmSync(draft, { recursive: true });
      // Another test file may have finished the same build first.
      if (!existsSync(dir)) throw error;
    }
  }
  if (!releasesSince('0.4.0').some((release) => release.commit === commit)) confineSearch(join(dir, BUNDLE));
  return join(dir, BUNDLE, 'main.js');
}

/** A Node 20 on the `PATH`. Release e74c039 needs it, because Node 26 refuses the way in which it imports keys. */
export function findNode20(): string | undefined {
  const candidates = (process.env['PATH'] ?? '').split(delimiter).map((dir) => join(dir, 'node'));
  return candidates.find((node) => spawnSync(node, ['--version'], { encoding: 'utf8' }).stdout?.startsWith('v20.'));
}

/** Returns a main file that replaces its own process with `main` on Node 20. */
export function onNode20(main: string): string {
  const node = findNode20();
  if (node === undefined) throw new Error('this release needs Node 20 somewhere on the PATH');
  const launcher = join(dirname(main), 'on-node-20.js');
  const command = JSON.stringify([node, main]);
  writeFileSync(
    launcher,
    `process.execve(${JSON.stringify(node)}, ${command}.concat(process.argv.slice(2)), process.env);\n`,
  );
  return launcher;
}

/** Writes the sources into `dir`. They import their own workspaces, and the third-party packages of this clone. */
export async function checkOut(commit: string, dir: string): Promise<void> {
  const run = promisify(execFile);
  await run('git', ['archive', '--output', join(dir, 'source.tar'), commit], { cwd: root });
  await run('tar', ['-xf', 'source.tar'], { cwd: dir });
  rmSync(join(dir, 'source.tar'));
  mkdirSync(join(dir, 'node_modules/@rollcall'), { recursive: true });
  for (const name of readdirSync(join(root, 'node_modules'))) {
    if (name === '@rollcall' || name.startsWith('.')) continue;
    symlinkSync(join(root, 'node_modules', name), join(dir, 'node_modules', name));
  }
  for (const name of readdirSync(join(dir, 'packages'))) {
    symlinkSync(`../../packages/${name}`, join(dir, 'node_modules/@rollcall', name));
    const nested = `packages/${name}/node_modules`;
    if (existsSync(join(root, nested))) symlinkSync(join(root, nested), join(dir, nested));
  }
}

async function bundle(dir: string): Promise<void> {
  const entries = [
    'packages/cli/src/main.ts',
    'packages/agent/src/adapters/search-main.ts',
    'packages/agent/src/adapters/scan/search-main.ts',
    'packages/agent/src/adapters/logins/login-main.ts',
    'packages/agent/src/adapters/run/run-main.ts',
    'packages/run/src/adapters/run-main.ts',
    'packages/hub/src/adapters/challenge-main.ts',
  ];
  await build({
    cwd: dir,
    input: entries.filter((entry) => existsSync(join(dir, entry))),
    platform: 'node',
    tsconfig: false,
    resolve: { conditionNames: ['rollcall-source', 'node', 'default'] },
    // Native addons. Only the hub of e74c039 needs better-sqlite3, and no test starts that hub.
    external: ['pg-native', 'better-sqlite3'],
    output: { dir: join(dir, BUNDLE), chunkFileNames: 'chunk-[name].js' },
  });
}
