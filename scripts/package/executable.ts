/** Injects the bundle into a Node binary, as a single executable application. */
import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Bundle } from './bundle.ts';
import type { Runtime } from './runtime.ts';
import { stripElf } from './strip-elf.ts';

/** Returns the path of a Node that can inject into `target`. The format of the injected data is specific to a version. */
export function findInjector(target: Runtime, runtimes: readonly Runtime[]): string {
  const native = runtimes.find(({ arch, version }) => arch === process.arch && version === target.version);
  if (native !== undefined && process.platform === 'linux') return join(native.directory, 'bin/node');
  if (process.versions.node === target.version) return process.execPath;
  throw new Error(
    `Packaging needs Node ${target.version} for this machine. Run it on that version, or add its archive with --node.`,
  );
}

export function buildExecutable(
  bundle: Bundle,
  runtime: Runtime,
  injector: string,
  output: string,
  scratch: string,
): void {
  const assets = ['loader.cjs', ...bundle.chunks.map(({ fileName }) => fileName), ...bundle.pageFiles];
  const config = {
    // Relative, because the executable contains this path.
    main: 'loader.cjs',
    assets: Object.fromEntries(assets.map((name) => [name, name])),
    executable: 'node',
    output,
    disableExperimentalSEAWarning: true,
    // The code cache depends on the processor of the build machine.
    useCodeCache: false,
    // Neither SIGUSR1 nor NODE_OPTIONS may open a debugger or load code in a process that holds keys.
    // Node looks for `--env-file` in all arguments up to `--`, even in ours.
    execArgv: ['--disable-sigusr1', '--'],
    execArgvExtension: 'none',
  };
  const node = stripElf(readFileSync(join(runtime.directory, 'bin/node')));
  writeFileSync(join(scratch, config.executable), node);
  copyFileSync(join(import.meta.dirname, config.main), join(scratch, config.main));
  for (const { fileName, code } of bundle.chunks) writeFileSync(join(scratch, fileName), code);
  writeFileSync(join(scratch, 'sea.json'), JSON.stringify(config));
  execFileSync(injector, ['--build-sea', 'sea.json'], { cwd: scratch, stdio: 'pipe' });
  chmodSync(output, 0o755);
}
