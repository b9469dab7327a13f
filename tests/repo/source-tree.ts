/** Reads the files and manifests that the repository rules apply to. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const root: string = join(import.meta.dirname, '..', '..');

export interface SourceFile {
  /** Relative to the root, with forward slashes. */
  readonly path: string;
  readonly text: string;
}

/** All files that Git tracks or does not ignore. Binary files have no text. */
export function repositoryFiles(): readonly SourceFile[] {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root });
  const paths = [...new Set(listed.toString('utf8').split('\0'))].filter((path) => path !== '').sort();
  return paths
    .filter((path) => existsSync(join(root, path)))
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }))
    .map(({ path, text }) => ({ path, text: text.includes('\0') ? '' : text }));
}

export interface Manifest {
  readonly name: string;
  readonly version?: string;
  readonly license?: string;
  readonly exports?: Readonly<Record<string, unknown>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly workspaces?: readonly string[];
}

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8')) as Manifest;
}

/** `{ '': root's, 'packages/core': …, … }` */
export function manifests(): ReadonlyMap<string, Manifest> {
  const top = readManifest('');
  return new Map([['', top], ...(top.workspaces ?? []).map((folder) => [folder, readManifest(folder)] as const)]);
}

/** Handwritten TypeScript and JavaScript. */
export function isCode(path: string): boolean {
  return /\.(?:ts|tsx|mts|mjs|js)$/.test(path) && !path.endsWith('.d.ts');
}

/** Tests and their fixtures. */
export function isTest(path: string): boolean {
  return path.startsWith('tests/') || /\.(?:test|fixture)\.tsx?$/.test(path);
}

/** What a package ships. */
export function isShipped(path: string): boolean {
  return /^packages\/[^/]+\/src\//.test(path) && isCode(path) && !isTest(path);
}
