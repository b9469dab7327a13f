/** The resident memory of an idle agent with one token file, measured on the single executable that hosts run. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from './free-port.ts';
import { atMost, type BenchResult, figure } from './measure.ts';

/** At 100 times the default rate, this covers the heartbeats of more than an hour. */
const HEARTBEAT = '100ms';
const RUN_MS = 45_000;

export async function benchAgentMemory(): Promise<BenchResult[]> {
  if (process.platform !== 'linux') return [];
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const executable = join(dir, `rollcall-linux-${process.arch}`);
  const options = {
    cwd: dir,
    env: { HOME: dir, ROLLCALL_SCAN_PROCESSES: String(process.pid), ROLLCALL_HUB: 'unix:hub/operator.sock' },
  };
  const daemons: ChildProcess[] = [];
  const run = (command: string) => execFileSync(executable, command.split(' '), { ...options, stdio: 'pipe' });
  const start = async (command: string, creates: string) => {
    const child = spawn(executable, command.split(' '), { ...options, stdio: 'ignore' });
    daemons.push(child);
    const signal = AbortSignal.timeout(30_000);
    while (!existsSync(join(dir, creates))) await sleep(100, undefined, { signal });
    return child;
  };
  try {
    buildExecutable(dir);
    run(`hub init --dir hub --listen 127.0.0.1:${await freePort()}`);
    await start(`hub start --dir hub --heartbeat ${HEARTBEAT} --metrics 127.0.0.1:0`, 'hub/operator.sock');
    run('secret create fleet-token');
    const startAgent = (host: string, service: object) => {
      const tokenFile = { name: 'api', path: `${dir}/${host}-token`, secret: 'fleet-token', ...service };
      writeFileSync(join(dir, `${host}.join`), run(`host add ${host}`));
      writeFileSync(join(dir, `${host}.yaml`), JSON.stringify({ token_files: [tokenFile] }));
      return start(`agent start --config ${host}.yaml --state ${host} --join ${host}.join`, `${host}-token/send`);
    };
    const caller = await startAgent('caller', {});
    const listen = `127.0.0.1:${await freePort()}`;
    const verifier = await startAgent('verifier', {
      listen,
      probe_url: `http://${listen}/v1/check`,
      socket: `${dir}/api.sock`,
    });
    await sleep(RUN_MS);
    return [
      atMost('agent.idle_memory', megabytes(caller, 'VmRSS'), 'MB resident', 75),
      figure('agent.idle_memory_anonymous', megabytes(caller, 'RssAnon'), 'MB, without the pages of the executable'),
      atMost('agent.idle_memory_with_service', megabytes(verifier, 'VmRSS'), 'MB resident', 75),
    ];
  } finally {
    await Promise.all(daemons.filter((child) => child.kill()).map((child) => once(child, 'exit')));
    rmSync(dir, { recursive: true });
  }
}

/** Returns the path. */
export function buildExecutable(dir: string): string {
  const script = join(import.meta.dirname, '../../scripts/package/main.ts');
  execFileSync(process.execPath, [script, '--arch', process.arch, '--no-deb', '--out', dir]);
  return join(dir, `rollcall-linux-${process.arch}`);
}

export function megabytes({ pid }: ChildProcess, field: string): number {
  const kibibytes = new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  return (Number(kibibytes) * 1024) / 1e6;
}
