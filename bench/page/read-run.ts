import type { Run } from '../runner/judge.ts';

export const HOW_TO_RUN = 'Create the file with `npm run --silent bench -- --all --json > results.json`.';

/** The results are the last line, because npm and the build can print before them. */
export function parseRun(text: string): Run {
  try {
    const run = JSON.parse(text.trim().split('\n').at(-1) ?? '') as Run;
    if (run.repeats === undefined) throw new Error('`repeats` is missing.');
    // JSON has null for NaN.
    return { ...run, results: run.results.map((result) => ({ ...result, value: result.value ?? Number.NaN })) };
  } catch (cause) {
    throw new Error(`The file has no benchmark results. ${HOW_TO_RUN}`, { cause });
  }
}
