/** Compares the agent's search with ripgrep, on the same files and for the same values. It also times a repeated `secret scan`. */
import { spawnSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { megabytes } from '../agent-memory.ts';
import { startFleet } from '../fleet/real-fleet.ts';
import { atMost, type BenchResult, figure, median } from '../measure.ts';
import { command } from '../scale/seed.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { copyFiles, createTokens, sampleFiles, type Token } from './workload.ts';

const FILES = 42_000;
const WAITED_FILES = 32_000;
/** The search does not remember a file that has changed in the last five seconds. */
const SETTLE_MS = 6_000;
const PRINT_PEAK = 'data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))';
const TOKENS = createTokens(1);
const PLANTED = TOKENS[0]?.text ?? '';

export function benchHostScan(): Promise<BenchResult[]> {
  return inWorkspace(async ({ dir }) => {
    const files = join(dir, 'files');
    const bytes = copyFiles(sampleFiles(FILES), files, PLANTED);
    await settle(dir);
    const rounds = Array.from({ length: 3 }, () => ({
      ripgrep: ripgrep(files),
      first: search(dir, files, TOKENS).seconds,
      repeated: search(dir, files, TOKENS, 'repeated').seconds,
    }));
    const overRounds = (of: (round: (typeof rounds)[number]) => number): number => median(rounds.map(of));
    return [
      figure('host_scan.megabytes', bytes / 1e6, 'MB'),
      figure(
        'host_scan.ripgrep',
        overRounds(({ ripgrep }) => ripgrep),
        's',
      ),
      figure(
        'host_scan.first',
        overRounds(({ first }) => first),
        's',
      ),
      atMost(
        'host_scan.first_of_ripgrep',
        overRounds(({ first, ripgrep }) => first / ripgrep),
        'times',
        3,
      ),
      figure(
        'host_scan.repeated',
        overRounds(({ repeated }) => repeated),
        's',
      ),
      atMost(
        'host_scan.repeated_of_ripgrep',
        overRounds(({ repeated, ripgrep }) => repeated / ripgrep),
        'times',
        1,
      ),
    ];
  });
}

export function benchScanGrowth(): Promise<BenchResult[]> {
  return inWorkspace(async ({ dir }) => {
    const files = join(dir, 'files');
    const tenth = sampleFiles(FILES / 10);
    for (let copy = 0; copy < 10; copy += 1) copyFiles(tenth, join(files, `${copy}`), PLANTED);
    await settle(dir);
    // The first search loads the program, and any file that has left the page cache.
    search(dir, files, TOKENS);
    const small = search(dir, join(files, '0'), TOKENS);
    const large = search(dir, files, TOKENS);
    const few = search(dir, files, createTokens(10));
    const many = search(dir, files, createTokens(100));
    return [
      atMost('scan_growth.files', large.seconds / small.seconds, 'time, for 10 times the files', 10),
      atMost('scan_growth.secrets', many.seconds / few.seconds, 'time, for 10 times the secrets', 1.5),
      figure('scan_growth.memory', large.megabytes, 'MB resident at the peak'),
      atMost('scan_growth.memory_files', large.megabytes / small.megabytes, 'peak, for 10 times the files', 1.5),
      atMost('scan_growth.memory_secrets', many.megabytes / few.megabytes, 'peak, for 10 times the secrets', 1.5),
    ];
  });
}

/** Each scan follows the last one at once, so the time includes the pause between two searches. */
export function benchScanWait(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace: Workspace) => {
    const { dir } = workspace;
    const fleet = await startFleet(workspace, { heartbeatMs: limits.heartbeatMs });
    copyFiles(sampleFiles(WAITED_FILES), join(dir, 'searched'), PLANTED);
    const agent = await fleet.startAgent('web');
    await settle(dir);
    const scan = (): number => {
      const startMs = performance.now();
      const env = { HOME: dir, ROLLCALL_HUB: `unix:${dir}/hub/operator.sock` };
      const { stdout, stderr } = spawnSync(process.execPath, [command, 'secret', 'scan', 'api', '--json'], {
        env,
        encoding: 'utf8',
      });
      if (!new RegExp(`"files": ?${WAITED_FILES + 1}\\b`).test(stdout))
        throw new Error(`The scan missed files: ${stdout}${stderr}`);
      return (performance.now() - startMs) / 1_000;
    };
    const before = megabytes(agent, 'RssAnon');
    const first = scan();
    const repeated = median([scan(), scan(), scan()]);
    return [
      figure('scan_wait.first', first, 's'),
      atMost('scan_wait.repeated', repeated, 's', 3),
      atMost('scan_wait.agent_memory', megabytes(agent, 'RssAnon') / before, 'private memory, after the scans', 1.1),
    ];
  });
}

/** Writes the copies to disk, so that this does not happen during a measurement. They stay in the page cache. */
async function settle(dir: string): Promise<void> {
  spawnSync('sync', ['--file-system', dir]);
  await sleep(SETTLE_MS);
}

function ripgrep(files: string): number {
  const patterns = TOKENS.flatMap(({ text }) => ['-e', text]);
  const startSeconds = childSeconds();
  const { stdout } = spawnSync('rg', ['--no-config', '-uuu', '-j1', '-F', '-l', ...patterns, files], {
    encoding: 'utf8',
  });
  if (stdout !== `${files}/app.env\n`) throw new Error(`ripgrep found: ${stdout}`);
  return childSeconds() - startSeconds;
}

/** Runs the search process as the agent does. A repeated search gets the records of the last one. */
function search(
  dir: string,
  files: string,
  tokens: readonly Token[],
  kind: 'first' | 'repeated' = 'first',
): { seconds: number; megabytes: number } {
  const previous = join(dir, 'previous');
  const next = join(dir, 'next');
  if (kind === 'repeated') renameSync(next, previous);
  else writeFileSync(previous, '');
  rmSync(next, { force: true });
  const descriptors = [openSync(next, 'w'), openSync(previous, 'r')];
  const request = { tokens, paths: [files], processes: 'none', excluded: [], records: { next: 3, previous: 4 } };
  const startSeconds = childSeconds();
  const { stdout, stderr } = spawnSync(
    process.execPath,
    ['--import', PRINT_PEAK, join(dirname(command), '../dist/bundle/search-main.js')],
    {
      input: JSON.stringify(request),
      stdio: ['pipe', 'pipe', 'pipe', ...descriptors],
      encoding: 'utf8',
    },
  );
  for (const descriptor of descriptors) closeSync(descriptor);
  if (!stdout.includes('/app.env"') || !stdout.includes('"isComplete":true'))
    throw new Error(`The search failed: ${stdout}${stderr}`);
  return { seconds: childSeconds() - startSeconds, megabytes: (Number(stderr) * 1_024) / 1e6 };
}

/** The processor time of all child processes that have exited, in user space and in the kernel. */
function childSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
  return (Number(fields[13]) + Number(fields[14])) / 100;
}
