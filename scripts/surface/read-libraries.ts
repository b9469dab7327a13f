/** Reads the API of the Go, Python and Java libraries, each with the parser of its own language. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Surface } from './shape.ts';

export const languages = ['go', 'python', 'java'] as const;
export type Language = (typeof languages)[number];

/** Each entry starts with the language. */
export function readLibrary(root: string, language: Language): Surface {
  const cwd = join(root, 'integrations', language);
  const files = globSync('*.{go,py,java}', { cwd }).map((file) => join(cwd, file));
  if (files.length === 0) return {};
  if (language === 'python') return JSON.parse(run('python3', 'read-python.py', ...files));
  const lines = language === 'go' ? readGo(cwd) : readJava(files);
  return Object.fromEntries(lines.map((line) => [`${language} ${line}`, 'true']));
}

function readGo(cwd: string): readonly string[] {
  const modules = globSync('go.mod', { cwd }).flatMap(
    (file) => readFileSync(join(cwd, file), 'utf8').match(/^module \S+/gm) ?? [],
  );
  return [...modules, ...run('go', 'run', 'read-go.go', cwd).trim().split('\n')];
}

function readJava(files: readonly string[]): readonly string[] {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-java-'));
  try {
    run('javac', '-J-XX:TieredStopAtLevel=1', '-d', dir, ...files);
    const printed = run('javap', '-protected', ...globSync(join(dir, '**/*.class')));
    return [...printed.matchAll(/^(public .*?(?:class|interface) (\S+).*?) ?\{\n([^}]*)/gm)].flatMap(
      ([, head = '', name, body = '']) => [
        head,
        ...(body.match(/\S.*(?=;)/g) ?? []).map((member) => `${name} ${member}`),
      ],
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
}

function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd: import.meta.dirname, encoding: 'utf8' });
}
