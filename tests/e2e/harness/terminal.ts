/** Runs `rollcall` on a pseudo-terminal, and answers its questions. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { stripVTControlCharacters } from 'node:util';
import { shellWord } from '@rollcall/protocol';
import { compileCache, mainFile } from './child.ts';

/** In order. The pattern sees the output since the last answer. */
export type Dialog = readonly (readonly [question: RegExp, answer: string])[];

const PROMPT = /[?:\]] $/;

/** Rejects if the questions are not exactly those of `dialog`. */
export async function runOnTerminal(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  dialog: Dialog,
): Promise<{ readonly code: number | null; readonly output: string }> {
  const command = `stty cols 120; exec ${[process.execPath, '--', mainFile, ...args].map(shellWord).join(' ')}`;
  const child = spawn('script', ['-qefc', command, '/dev/null'], {
    env: { PATH: process.env['PATH'] ?? '', NO_COLOR: '1', NODE_COMPILE_CACHE: compileCache, ...env },
  });
  const open = [...dialog];
  let raw = '';
  let answered = 0;
  let isUnexpected = false;
  const read = (): string => stripVTControlCharacters(raw).replaceAll('\r', '');
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    raw += chunk;
    const question = read().slice(answered);
    if (!PROMPT.test(question)) return;
    answered += question.length;
    const [pattern, answer] = open.shift() ?? [];
    if (pattern?.test(question.replaceAll(/\s+/g, ' '))) return void child.stdin.write(`${answer}\n`);
    isUnexpected = true;
    child.kill();
  });
  const [code] = (await once(child, 'close')) as [number | null];
  if (isUnexpected || open.length > 0) throw new Error(`The command asked other questions:\n${read()}`);
  return { code, output: read() };
}
