import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { createNodeIo } from './node-io.ts';

/** Asks a question on a terminal, and types the keys once the question has appeared. */
function answer(keys: string, isHidden: boolean): Promise<string> {
  const terminal = () => Object.assign(new PassThrough(), { isTTY: true });
  const stdin = terminal();
  const stdout = terminal();
  const stderr = terminal();
  stderr.once('data', () => setImmediate(() => stdin.write(keys)));
  const io = createNodeIo({ stdin, stdout, stderr, env: {} } as never, {} as never);
  return io.stdin.ask('Request: ', { isHidden });
}

describe.each([
  ['a question', false],
  ['a hidden question', true],
])('%s', (_what, isHidden) => {
  it.each([
    ['Ctrl-C', '\x03'],
    ['Ctrl-C after some text', 'curl\x03'],
    ['Ctrl-D', '\x04'],
  ])('cancels the command at %s', async (_key, keys) => {
    await expect(answer(keys, isHidden)).rejects.toMatchObject({ code: 'not_confirmed' });
  });

  it.each(['', 'yes'])('returns the line %j at Enter', async (line) => {
    expect(await answer(`${line}\r`, isHidden)).toBe(line);
  });
});
