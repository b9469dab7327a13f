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
  for (const load of process.argv.slice(1)) {
    for (const cores of load.split(' ')) {
      process.cpuUsage = () => ({ user: cores * 2000000 });
      sample();
    }
    Array.from({ length: 100000 }, (_, index) => index).map(hot).map(validate2);
  }`;

/** Each load lists the cores in use during some two-second samples. The program runs its functions after each load. */
function compilersOf(name: string, ...loads: string[]) {
  const flags = ['--trace-opt', '--no-concurrent-recompilation', '--input-type=module', '--eval', program];
  const trace = execFileSync(process.execPath, [...flags, ...loads], { encoding: 'utf8' });
  return [...new Set(trace.match(new RegExp(`(?<=JSFunction ${name} .*target )[A-Z]+`, 'g')))];
}

it('uses the best compiler only under load, and then also for code that became hot before', () => {
  expect(compilersOf('hot', '0 0', '0 0')).toEqual(['MAGLEV']);
  expect(compilersOf('hot', '0 0', '1 1')).toEqual(['MAGLEV', 'TURBOFAN']);
});

it('optimizes a schema validator only under load, also if it became hot before', () => {
  expect(compilersOf('validate2', '0 0', '0 0')).toEqual([]);
  expect(compilersOf('validate2', '0 0', '1 1')).toEqual(['MAGLEV', 'TURBOFAN']);
});

it.each([
  ['a burst', '0.5 0.5 0.5', false],
  ['one sample on several cores', '2', false],
  ['bursts with quiet times between them', '0.6 0.6 0.1 0.1 0.1 0.6 0.6 0.1 0.1 0.1 0.6 0.6', false],
  ['a load that has stopped', '1 1 1 1 0', false],
  ['half a core for 14 seconds', '0.5 0.5 0.5 0.5 0.5 0.5 0.5', true],
  ['a whole core after a long quiet time', '0 0 0 0 0 0 1 1', true],
])('decides whether %s counts as load', (_, load, isLoaded) => {
  expect(compilersOf('hot', '0 0', load).includes('TURBOFAN')).toBe(isLoaded);
});
