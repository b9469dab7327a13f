import { expect, it } from 'vitest';
import { followPrograms, type Program } from './programs.ts';

/** Each report is a list of `ID:STATE`, and `-ID` for a shutdown. Returns what the hub knows after the last one. */
function follow(...reports: string[]): string {
  let known: Program[] = [];
  for (const [nowMs, report] of reports.entries()) {
    const programs = (report.match(/(?:unit-)?\w+:\w+/g) ?? []).map((text) => {
      const [id, state] = text.split(':');
      return { id, service: id === 'x' ? 'other' : 'web', state, isBehind: false } as Program;
    });
    known = followPrograms(known, programs, nowMs, new Set(report.match(/(?<=(?:^| )-)\w+/g)));
  }
  return known.map(({ id, state }) => `${id}:${state}`).join(' ');
}

// biome-ignore format: one case per line
it.each([
  ['forgets a program that was stopped', ['a:up', 'a:stopped'], ''],
  ['forgets one that was stopped after a failure', ['a:failed', 'a:stopped', ''], ''],
  ['misses one that has crashed', ['a:up', 'a:crashed', 'a:crashed', ''], 'a:crashed'],
  ['misses one that has vanished', ['a:up', '', ''], 'a:crashed'],
  ['takes a disappearance in a restart for its failure', ['a:restarting', ''], 'a:lost'],
  ['misses one whose first start has failed', ['a:crashed', ''], 'a:crashed'],
  ['forgets one that vanished before it stayed up', ['a:starting', ''], ''],
  ['counts a loop of failing starts once', ['a:restarting', 'a:lost', 'b:starting', 'b:crashed c:crashed', ''], 'a:lost'],
  ['waits for the replacement to stay up', ['a:up', '', 'b:starting'], 'b:starting a:crashed'],
  ['accepts a replacement that has stayed up', ['a:up', '', 'b:starting', 'b:up', 'b:up'], 'b:up'],
  ['ignores a repeated end after the replacement', ['a:up', 'a:crashed b:up', 'a:crashed b:up'], 'b:up'],
  ['takes no other service for a replacement', ['a:up', 'x:up'], 'x:up a:crashed'],
  ['takes no sibling for a replacement', ['a:up b:up', 'b:up', 'b:up'], 'b:up a:crashed'],
  ['takes no sibling that was starting for a replacement', ['a:restarting b:starting', 'b:up'], 'b:up a:lost'],
  ['does not when that sibling stays up later', ['a:up b:starting', 'b:starting', 'b:starting', 'b:up'], 'b:up a:crashed'],
  ['keeps a failed restart when a crashed sibling is replaced', ['a:up b:up', 'b:up', 'c:starting b:restarting', 'c:starting', 'c:up'], 'c:up b:lost'],
  ['forgets that failed restart when both are replaced', ['a:up b:up', 'b:restarting', '', 'c:up', 'c:up d:up'], 'c:up d:up'],
  ['keeps one whose agent was shut down first', ['a:up', 'a:up -a', 'a:up -a', ''], 'a:stopped'],
  ['keeps one that was shut down before its agent', ['a:up', 'a:stopped -a', '-a', ''], 'a:stopped'],
  ['learns of a shutdown after the boot', ['a:restarting', '-a', ''], 'a:stopped'],
  ['replaces one that was shut down', ['a:up', 'a:up -a', 'b:starting -a', 'b:starting', 'b:up'], 'b:up'],
  ['finds a unit again after a shutdown', ['a:restarting', 'a:failed -a', 'a:up'], 'a:up'],
  ['keeps a failure through a shutdown', ['a:failed', 'a:failed -a', '-a'], 'a:lost'],
  ['keeps a crash through a shutdown', ['a:up', '', 'b:starting', 'b:starting -b', '-b'], 'a:crashed'],
  ['misses one that crashes after the boot', ['a:up', 'a:up -a', 'b:crashed', ''], 'b:crashed'],
  ['forgets a unit that was disconnected', ['unit-a:up x:up', 'x:up'], 'x:up'],
  ['forgets one that was disconnected after a crash', ['unit-a:up x:up', 'unit-a:crashed x:up', 'x:up'], 'x:up'],
  ['misses a connected unit that has crashed', ['unit-a:up x:up', 'unit-a:crashed x:up'], 'x:up unit-a:crashed'],
  ['finds a program again', ['a:up', '', 'a:up'], 'a:up'],
])('%s', (_what, reports, expected) => {
  expect(follow(...reports)).toBe(expected);
});
