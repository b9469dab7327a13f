import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

// In another process, because the flags are global.
const program = `
  import { fitHeapToLoad } from ${JSON.stringify(new URL('fit-heap.ts', import.meta.url))};
  let sample;
  globalThis.setInterval = (call) => ((sample = call), { unref() {} });
  fitHeapToLoad();
  function hot(x) { let sum = 0; for (let i = 0; i < 50; i += 1) sum += (x * i) % 7; return sum; }
  function validate2(x) { let sum = 0; for (let i = 0; i < 50; i += 1) sum += (x * i) % 5; return sum; }
  for (const user of process.argv.slice(1)) {
    process.cpuUsage = () => ({ user: Number(user) });
    sample();
    sample();
    Array.from({ length: 100000 }, (_, index) => index).map(hot).map(validate2);
  }`;

function compilersOf(name: string, ...loads: string[]) {
  const flags = ['--trace-opt', '--no-concurrent-recompilation', '--input-type=module', '--eval', program];
  const trace = execFileSync(process.execPath, [...flags, ...loads], { encoding: 'utf8' });
  return [...new Set(trace.match(new RegExp(`(?<=JSFunction ${name} .*target )[A-Z]+`, 'g')))];
}

it('uses the best compiler only under load, and then also for code that became hot before', () => {
  expect(compilersOf('hot', '0', '0')).toEqual(['MAGLEV']);
  expect(compilersOf('hot', '0', '2000000')).toEqual(['MAGLEV', 'TURBOFAN']);
});

it('optimizes a schema validator only under load, also if it became hot before', () => {
  expect(compilersOf('validate2', '0', '0')).toEqual([]);
  expect(compilersOf('validate2', '0', '2000000')).toEqual(['MAGLEV', 'TURBOFAN']);
});
