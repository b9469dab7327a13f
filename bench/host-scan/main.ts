/**
 * Benchmarks the scan, in which an agent searches its host's files for copies of a secret. The files are a sample into
 * which one token has been planted. The three benchmarks compare the search with ripgrep, measure how it scales, and
 * time the `rollcall secret scan` command.
 */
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
/** The number of files for `benchScanWait`. */
const WAITED_FILES = 32_000;
/**
 * How long to wait after writing the files. The search does not cache its result for a file that changed in the last
 * five seconds.
 */
const SETTLE_MS = 6_000;
/** A module that makes a process print its peak resident memory, in KiB, when it exits. */
const PRINT_PEAK = 'data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))';
const TOKENS = createTokens(1);
const PLANTED = TOKENS[0]?.text ?? '';

/**
 * Compares the processor time of a first and a repeated search with that of ripgrep, on the same files and for the same
 * values. Returns the medians of three rounds.
 */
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

/** Measures how the search's processor time and peak memory grow with ten times the files, or ten times the secrets. */
export function benchScanGrowth(): Promise<BenchResult[]> {
  return inWorkspace(async ({ dir }) => {
    const files = join(dir, 'files');
    const tenth = sampleFiles(FILES / 10);
    for (let copy = 0; copy < 10; copy += 1) copyFiles(tenth, join(files, `${copy}`), PLANTED);
    await settle(dir);
    // An unmeasured search first loads the program, and any evicted file, into the page cache.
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

/**
 * Measures how long `rollcall secret scan` takes with a real hub and agent, and how much the agent's memory grows. Each
 * scan starts right after the previous one, so the time includes the agent's pause between two searches.
 */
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

/**
 * Flushes the copied files to disk, so that this does not happen during a measurement, and waits for `SETTLE_MS`. The
 * files stay in the page cache.
 */
async function settle(dir: string): Promise<void> {
  spawnSync('sync', ['--file-system', dir]);
  await sleep(SETTLE_MS);
}

/** Searches the files with ripgrep on one thread, and returns its processor time in seconds. */
function ripgrep(files: string): number {
  const patterns = TOKENS.flatMap(({ text }) => ['-e', text]);
  const startSeconds = childSeconds();
  const { stdout } = spawnSync('rg', ['--no-config', '-uuu', '-j1', '-F', '-l', ...patterns, files], {
    encoding: 'utf8',
  });
  if (stdout !== `${files}/app.env\n`) throw new Error(`ripgrep found: ${stdout}`);
  return childSeconds() - startSeconds;
}

/**
 * Runs the search process as the agent does, and returns its processor time and peak memory. A repeated search receives
 * the previous search's records, so that it can skip unchanged files. Throws if the search is incomplete or misses the
 * planted token.
 */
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

/** Returns the processor time, in seconds of user and kernel time, of all child processes that have exited. */
function childSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
  return (Number(fields[13]) + Number(fields[14])) / 100;
}
