/**
 * The files and tokens of the benchmark. The files are an even sample of this machine's installed software, which stands for the
 * applications below `/opt` and `/srv`: source code, JSON, libraries, executables, images and compressed text.
 */
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { limits } from '@rollcall/core/limits';

const SOURCES = ['/usr/bin', '/usr/sbin', '/usr/lib', '/usr/include', '/usr/share'];
/** Applications have few manual pages. The scan skips the other folders, and ripgrep would not. */
const LEFT_OUT = /^\/usr\/share\/man\/|\/(?:node_modules|\.git|\.cache)\//;

/** Returns `count` paths, at even distances in the sorted list of all files. Throws if the machine has fewer. */
export function sampleFiles(count: number): string[] {
  const all = SOURCES.flatMap(listFiles)
    .filter((path) => !LEFT_OUT.test(path) && statSync(path).size <= limits.scanFileBytes)
    .sort();
  if (all.length < count) throw new Error(`/usr has only ${all.length} of ${count} files. Run .ci/install-tools.`);
  return Array.from({ length: count }, (_, at) => all[Math.floor((at * all.length) / count)] as string);
}

function listFiles(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return listFiles(path);
    return entry.isFile() ? path : [];
  });
}

/** Copies the files into `directory`, beside a file that contains `token`. Returns their size in bytes. */
export function copyFiles(paths: readonly string[], directory: string, token: string): number {
  for (const path of paths) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    copyFileSync(path, join(directory, path));
  }
  writeFileSync(join(directory, 'app.env'), `API_TOKEN=${token}\n`);
  return paths.reduce((sum, path) => sum + statSync(path).size, 0);
}

/** Common shapes of tokens and passwords, which have 43, 32, 44, 64 and 24 characters. */
const SHAPES = [
  [32, 'base64url'],
  [16, 'hex'],
  [32, 'base64'],
  [32, 'hex'],
  [18, 'base64'],
] as const;

export interface Token {
  readonly secret: string;
  readonly version: number;
  readonly text: string;
  readonly use: 'outgoing' | 'sent';
}

/** Returns two versions of each secret, as during a rotation. */
export function createTokens(secrets: number): Token[] {
  return Array.from({ length: 2 * secrets }, (_, at) => {
    const secret = Math.floor(at / 2);
    const [outputLength, encoding] = SHAPES[secret % SHAPES.length] ?? SHAPES[0];
    const text = createHash('shake256', { outputLength }).update(`token ${at}`).digest(encoding);
    return { secret: `secret-${secret}`, version: 1 + (at % 2), text, use: at % 2 === 0 ? 'outgoing' : 'sent' };
  });
}
