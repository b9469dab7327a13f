/**
 * Vitest runs this before each file. A test fails if a hub or agent reports an internal error, even if a retry hides it.
 * This reads the output of every child process, and the log lines that fixtures publish on the channel `rollcall:log`.
 * A test that causes such an error on purpose has the tag `injects-bug`.
 */
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Readable } from 'node:stream';
import { afterAll, beforeEach } from 'vitest';

const SIGNS = [
  /"level":.*"(code|problem|cause)":"internal"/,
  /"level":.*(report this (as a )?bug|unexpected error)/,
  /"level":.*"(cause|error)":"(Type|Range|Reference|Syntax)Error\b/,
  // A job logs its `error` only if the hub does not know the code.
  /"level":.*"job":.*"error":/,
  // A command that ends with the code `internal`, and the stack of an uncaught exception.
  /^internal: /,
  /^ +at .*\/dist\/bundle\//,
];
const MAX_LINE = 10_000;

const found = new Set<string>();

function readLines(text: unknown): void {
  for (const line of String(text).split('\n')) if (SIGNS.some((sign) => sign.test(line))) found.add(line);
}

/** A listener for `data` would start the stream, and take output away from a test that reads later or never. */
function tap(stream: Readable | null): void {
  if (stream === null) return;
  const push = stream.push.bind(stream);
  let partial = '';
  stream.push = (chunk: Buffer | null, encoding) => {
    const text = partial + (chunk?.toString('latin1') ?? '\n');
    const end = text.lastIndexOf('\n') + 1;
    readLines(text.slice(0, end));
    partial = text.slice(end, end + MAX_LINE);
    return push(chunk, encoding);
  };
}

function watchChild(message: unknown): void {
  const child = (message as { process: ChildProcess }).process;
  child.once('spawn', () => [child.stdout, child.stderr].forEach(tap));
}

function assertNoneFound(): void {
  const lines = [...found].slice(0, 5);
  found.clear();
  if (lines.length > 0) throw new Error(`A hub or agent had an internal error:\n${lines.join('\n')}`);
}

subscribe('child_process', watchChild);
subscribe('rollcall:log', readLines);
// The first of these callbacks runs last, after the test has stopped its processes.
beforeEach(({ task, onTestFinished }) => {
  onTestFinished(() => (task.tags?.includes('injects-bug') ? found.clear() : assertNoneFound()));
});
afterAll(() => {
  unsubscribe('child_process', watchChild);
  unsubscribe('rollcall:log', readLines);
  assertNoneFound();
});
