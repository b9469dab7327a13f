import type { TokenFileConfig } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { freshMemory, type Loop, type Memory, withNewsFirst } from './token-file-memory.ts';

it('handles a new assignment during a long check, and still checks every token file', () => {
  const memories = Array.from({ length: 100 }, (_, at) =>
    freshMemory({ name: `key-${at}` } as TokenFileConfig, {} as Loop),
  );
  const last = memories.at(-1) as Memory;
  const visited: Memory[] = [];
  for (const memory of withNewsFirst(memories)) {
    memory.hasNews = false;
    if (visited.push(memory) === 20) last.hasNews = true;
  }
  expect([visited.indexOf(last), new Set(visited).size]).toEqual([32, 100]);
});
