/**
 * A service behind each library of `integrations`, against the same service without it: requests per second of processor
 * time that the service used. The load comes from another process, and may be slower than the service.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startProcess, usableCores } from './heartbeat/process.ts';
import type { HttpLoadAnswers } from './http-load.ts';
import { atLeast, type BenchResult, figure, median, skipped } from './measure.ts';

/** Many short rounds, because the speed of a shared machine changes within a second. */
const ROUNDS = 160;
const ROUND_MS = 50;
/** The servers warm up in turns. One that waits for the whole warm-up of the other stays slower. */
const WARM_UP_ROUNDS = 80;
const TOKEN = `rcf_${'a'.repeat(43)}`;

const root = join(import.meta.dirname, '..', '..');
const sources = join(root, 'bench', 'libraries');

export async function benchLibraries(): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-libraries-'));
  const agent = createServer((request, response) => request.resume().once('end', () => response.writeHead(204).end()));
  const socket = join(dir, 'agent.sock');
  await new Promise<void>((resolve) => agent.listen(socket, resolve));
  const accept = [{ version: 1, token: TOKEN }];
  writeFileSync(join(dir, 'tokens.json'), JSON.stringify({ send: 1, accept, socket, header: 'X-Node-Token' }));
  const commands = {
    typescript: [process.execPath, join(sources, 'server.mjs')],
    go: buildGoService(dir),
    python: isInstalled('python3') ? ['python3', join(sources, 'server.py')] : undefined,
  };
  const results: BenchResult[] = [];
  try {
    for (const [name, command] of Object.entries(commands)) {
      if (command === undefined) results.push(skipped(`libraries.${name}_of_open`, `needs ${name}`));
      else results.push(...(await compare(name, command, dir)));
    }
  } finally {
    agent.close();
    rmSync(dir, { recursive: true, force: true });
  }
  return results;
}

async function compare(name: string, command: readonly string[], directory: string): Promise<BenchResult[]> {
  const [serverCore, loadCore] = usableCores();
  const pinned = loadCore === undefined ? command : ['taskset', '-c', String(serverCore), ...command];
  const load = startProcess<HttpLoadAnswers>('../http-load.js', [], loadCore);
  const servers = { open: await startServer(pinned), guarded: await startServer([...pinned, directory]) };
  const measure = async (of: keyof typeof servers) => {
    const before = cpuSeconds(servers[of].pid);
    const { count } = await load.ask('run', { name: of, ms: ROUND_MS });
    return count / (cpuSeconds(servers[of].pid) - before);
  };
  try {
    const headers = [`X-Node-Token: ${TOKEN}`, 'User-Agent: bench/1'];
    for (const of of ['open', 'guarded'] as const) {
      await load.ask('open', { name: of, port: servers[of].port, path: '/', headers, end: '\r\n\r\nok' });
    }
    const rounds: Readonly<Record<keyof typeof servers, number>>[] = [];
    for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
      const rates = { open: 0, guarded: 0 };
      // The order alternates, so that noise affects both servers equally.
      const order = round % 2 === 0 ? (['open', 'guarded'] as const) : (['guarded', 'open'] as const);
      for (const of of order) rates[of] = await measure(of);
      if (round >= 0) rounds.push(rates);
    }
    const perSecond = median(rounds.map(({ guarded }) => guarded));
    const ratio = median(rounds.map(({ open, guarded }) => guarded / open));
    return [
      figure(`libraries.${name}_per_cpu_second`, perSecond, '1/s, a service that checks the token'),
      atLeast(`libraries.${name}_of_open`, ratio, 'of the same service without a check', 0.9),
    ];
  } finally {
    for (const { child } of Object.values(servers)) child.kill('SIGKILL');
    await load.end();
  }
}

interface Server {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly port: number;
}

async function startServer([program = '', ...args]: readonly string[]): Promise<Server> {
  const env = { ...process.env, PYTHONPATH: join(root, 'integrations', 'python'), PYTHONDONTWRITEBYTECODE: '1' };
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'], env });
  const port = await new Promise<number>((resolve, reject) => {
    child.stdout.once('data', (line: Buffer) => resolve(Number(line)));
    child.once('exit', () => reject(new Error(`${program} ended before it listened`)));
  });
  return { child, pid: child.pid ?? 0, port };
}

/** All threads. `/proc/PID/stat` has this too, but only in steps of 10 ms. */
export function cpuSeconds(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      nanoseconds += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10);
    } catch (error) {
      const hasEnded = ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '');
      if (!hasEnded) throw error;
    }
  }
  return nanoseconds / 1e9;
}

function buildGoService(dir: string): readonly string[] | undefined {
  if (!isInstalled('go')) return undefined;
  mkdirSync(join(dir, 'rollcall'));
  copyFileSync(join(root, 'integrations', 'go', 'rollcall.go'), join(dir, 'rollcall', 'rollcall.go'));
  copyFileSync(join(sources, 'main.go'), join(dir, 'main.go'));
  writeFileSync(join(dir, 'go.mod'), 'module service\n\ngo 1.19\n');
  execFileSync('go', ['build', '-o', 'service', '.'], { cwd: dir });
  return [join(dir, 'service')];
}

function isInstalled(program: string): boolean {
  return spawnSync(program, ['--help']).error === undefined;
}
