import type { NamedResult, Run } from '../runner/judge.ts';

export const HOW_TO_RUN = 'Create the file with `npm run --silent bench -- --all --json > results.json`.';

/** A run takes hours, so it can come in parts, one per line. npm and the build can print other lines. */
export function parseRun(text: string): Run {
  const lines = text.split('\n').map((line) => line.trim());
  const parts = lines.filter((line) => line.startsWith('{')).map(parsePart);
  if (parts.length === 0) throw new Error(`The file has no benchmark results. ${HOW_TO_RUN}`);
  return parts.reduce(addPart);
}

function parsePart(line: string): Run {
  try {
    const run = JSON.parse(line) as Run;
    if (run.repeats === undefined) throw new Error('`repeats` is missing.');
    // JSON has null for NaN.
    return { ...run, results: run.results.map((result) => ({ ...result, value: result.value ?? Number.NaN })) };
  } catch (cause) {
    throw new Error(`A line has no benchmark results. ${HOW_TO_RUN}`, { cause });
  }
}

/** Only a benchmark that was skipped or did not finish may run again, or a second try could hide a miss. */
function addPart(run: Run, part: Run): Run {
  if (part.machine !== run.machine || part.repeats !== run.repeats)
    throw new Error(`The parts differ in their machine or in \`--once\`. ${HOW_TO_RUN}`);
  const isRepeated = ({ benchmark }: NamedResult): boolean => part.results.some((one) => one.benchmark === benchmark);
  const measured = run.results.find((result) => isRepeated(result) && result.id !== result.benchmark);
  if (measured !== undefined) throw new Error(`The file has ${measured.benchmark} twice. Remove the later line.`);
  const results = [...run.results.filter((result) => !isRepeated(result)), ...part.results];
  return { ...run, peers: { ...run.peers, ...part.peers }, results };
}
