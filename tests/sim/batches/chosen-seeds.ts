/** The seeds that CI runs. The file has one line for each scenario: its name and its seeds. */
import { readFileSync, writeFileSync } from 'node:fs';

/** Relative to the built module. */
const file = new URL('../../batches/chosen-seeds.txt', import.meta.url);

function readLines(): readonly string[] {
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '');
}

export function readChosen(scenario: string): readonly number[] {
  const line = readLines().find((one) => one.startsWith(`${scenario} `));
  return line?.split(' ').slice(1).map(Number) ?? [];
}

export function writeChosen(scenario: string, seeds: readonly number[]): void {
  const others = readLines().filter((line) => !line.startsWith(`${scenario} `));
  writeFileSync(file, `${[...others, `${scenario} ${seeds.join(' ')}`].sort().join('\n')}\n`);
}
