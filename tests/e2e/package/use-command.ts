/**
 * Checks that a packaged or installed `rollcall` command works, by running a whole rotation with it as an operator
 * would: from a shell, in an empty directory, and with the system's own Node. The package tests and the smoke test use
 * it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type RotationStatus, version } from '@rollcall/protocol';
import { expect, onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { root } from '../harness/child.ts';
import { exchange } from '../harness/exchange.ts';
import { freePort } from '../harness/fleet.ts';
import { createRecorder } from '../harness/recorder.ts';
import { acceptedBy, startCallers, type Target } from '../harness/token-callers.ts';
import { runTool } from '../harness/tool.ts';
import { waitUntil, whileUnproven } from '../harness/wait-until.ts';
import { type Program, startService } from '../integrations/services.ts';

/** `PATH` without the directories that npm adds for its scripts, one of which contains this checkout's own Node. */
export const systemPath: string = (process.env['PATH'] ?? '')
  .split(delimiter)
  .filter((folder) => !folder.includes('node_modules'))
  .join(delimiter);

/** A test service that runs directly from the TypeScript sources of this checkout. */
export const serviceOfTheClone: Program = {
  name: 'TypeScript',
  command: [process.execPath, join(root, 'tests/e2e/integrations/servers/typescript.ts'), 'node:http'],
};

/** The token to import. Agents search running processes for copies of it, so no other test may use the same value. */
const OLD_TOKEN = `the-token-that-this-fleet-has-had-${process.pid}-days`;

interface Shell {
  readonly dir: string;
  /** Runs `rollcall LINE` in bash, expects the exit code, and returns standard output. */
  readonly run: (line: string, exit?: number) => Promise<string>;
  /** Starts `rollcall LINE` in the background. The process is killed when the test finishes. */
  readonly start: (line: string) => ChildProcess;
  readonly until: typeof waitUntil;
}

/**
 * Uses `command` to set up a hub, an agent and the given services, and rotates their token while callers send requests.
 * Asserts that no request fails, that the old token is refused afterwards, and that both daemons exit cleanly.
 */
export async function expectRotation(command: string, ...programs: readonly Program[]): Promise<void> {
  const shell = openShell(command);
  const { dir, run, start, until } = shell;
  const hub = await startHub(shell);
  await importToken(shell);

  mkdirSync(join(dir, 'jobs'));
  writeFileSync(join(dir, 'jobs/report.sh'), 'uptime\n');
  const urls: string[] = [];
  const configure = (): void => {
    const files = programs.map((_, at) => ({
      name: `api-${at}`,
      path: `${dir}/token-${at}`,
      secret: 'fleet-token',
      ...(urls[at] && { probe_url: urls[at], socket: `${dir}/api-${at}.sock` }),
    }));
    writeFileSync(
      join(dir, 'agent.yaml'),
      stringify({ state: `${dir}/state`, scan_paths: [`${dir}/jobs`], token_files: files }),
    );
  };
  configure();
  await run('host add web-1 > join-token');
  const agent = start('agent start --config agent.yaml --join join-token');
  const token = (at = 0): string => readFileSync(join(dir, `token-${at}/send`), 'utf8');

  for (const [at, program] of programs.entries()) {
    expect(await until('the agent writes the token', () => token(at))).toBe(OLD_TOKEN);
    const service = await startService(program, join(dir, `token-${at}`));
    onTestFinished(service.stop);
    urls.push(`http://127.0.0.1:${service.port}/nodes`);
  }
  configure();
  agent.kill('SIGHUP');
  await until('the agent has reloaded', () => urls.every((_, at) => existsSync(join(dir, `api-${at}.sock`))));

  await rotateUnderTraffic(
    shell,
    programs.map(({ name }, at) => targetAt(name, urls[at] ?? '')),
    token,
  );
  for (const daemon of [agent, hub]) {
    daemon.kill('SIGTERM');
    expect(await once(daemon, 'exit')).toEqual([0, null]);
  }
}

/** Initializes and starts a hub. Also checks the command's version, and that the hub serves the dashboard's script. */
async function startHub({ dir, run, start, until }: Shell): Promise<ChildProcess> {
  expect(await run('--version')).toBe(`${version}\n`);
  await run(`hub init --dir hub --listen 127.0.0.1:${await freePort()}`);
  const hub = start(
    'hub start --dir hub --heartbeat 300ms --quiet-window 4s --metrics 127.0.0.1:0 --dashboard 127.0.0.1:0',
  );
  await until('the hub listens', () => existsSync(join(dir, 'hub/operator.sock')));
  const link = (await until('the hub answers', () => run('dashboard'))).trim();
  const [, script = ''] = /<script [^>]*src="([^"]+)"/.exec(await (await fetch(link)).text()) ?? [];
  expect((await fetch(new URL(script, link))).headers.get('content-type')).toContain('javascript');
  return hub;
}

/**
 * Imports the token with `--env-file`, and checks that Node does not interpret that flag. Node has a flag of the same
 * name, and would exit with 9 for a missing file, consume a pipe, and apply the file's NODE_OPTIONS.
 */
async function importToken({ dir, run }: Shell): Promise<void> {
  writeFileSync(join(dir, 'preload.cjs'), "require('node:fs').writeFileSync('preloaded', '');");
  writeFileSync(join(dir, 'node.env'), `NODE_OPTIONS=--require=./preload.cjs\nNODE_TOKEN=${OLD_TOKEN}\n`);
  await run('secret import fleet-token --variable NODE_TOKEN --env-file=missing.env', 2);
  await run('secret import fleet-token --variable NODE_TOKEN --env-file <(cat node.env)');
  expect(existsSync(join(dir, 'preloaded'))).toBe(false);
  // Control: the file does run code if Node reads it.
  await runTool(process.execPath, ['--env-file=node.env', '-e', '0'], { cwd: dir });
  expect(existsSync(join(dir, 'preloaded'))).toBe(true);
}

function targetAt(name: string, url: string): Target {
  const ask = async (value: string): Promise<number> => {
    const response = await fetch(url, { headers: { 'X-Node-Token': value } });
    await response.text();
    return response.status;
  };
  return { name, ask };
}

async function rotateUnderTraffic(
  { dir, run, until }: Shell,
  targets: readonly Target[],
  token: () => string,
): Promise<void> {
  // Waiting on the socket costs far less than repeating a command.
  const reaches = (phase: string) => async (): Promise<boolean> => {
    const request = { method: 'GET', path: '/v1/rotations/fleet-token' } as const;
    const answer = await exchange({ socket: join(dir, 'hub/operator.sock') }, request, createRecorder());
    expect(answer.status, String(answer.body)).toBe(200);
    const { rotation, blockers } = answer.json<RotationStatus>();
    return rotation.phase === phase && blockers.length === 0;
  };
  const callers = startCallers({ caller: token }, targets);
  onTestFinished(async () => void (await callers.stop()));
  await until(
    'the service reports its callers',
    async () => (await run('rotation plan fleet-token')).includes('can start'),
    { refusals: ['exited with 3'] },
  );
  await run('rotation start fleet-token --auto');
  await until('the old token is unused', reaches('observe'));
  await until('the rotation advances', () => run('rotation advance fleet-token --from observe'), whileUnproven);
  await until('the rotation is done', reaches('done'));
  expect(JSON.parse(await run('rotation status fleet-token --json'))).toMatchObject({ rotation: { phase: 'done' } });
  const calls = await callers.stop();
  expect(calls.filter(({ status }) => status !== 200)).toEqual([]);
  for (const { name, ask } of targets) {
    expect(acceptedBy(calls, name), name).toBeGreaterThan(20);
    expect([await ask(OLD_TOKEN), await ask(token())], name).toEqual([401, 200]);
  }
}

function openShell(command: string): Shell {
  const dir = mkdtempSync(join(tmpdir(), 'rc-'));
  const options = {
    cwd: dir,
    env: {
      PATH: systemPath,
      HOME: dir,
      ROLLCALL_SCAN_PROCESSES: String(process.pid),
      ROLLCALL_HUB: 'unix:hub/operator.sock',
    },
  };
  const daemons: ChildProcess[] = [];
  let log = '';
  onTestFinished(async () => {
    await Promise.all(daemons.filter((child) => child.kill('SIGKILL')).map((child) => once(child, 'exit')));
    rmSync(dir, { recursive: true });
  });
  return {
    dir,
    run: async (line, exit = 0) => {
      const { code, stdout, stderr } = await runTool('bash', ['-c', `umask 077; "$0" ${line}`, command], options);
      expect(code, `rollcall ${line} exited with ${code}\n${stdout.toString()}${stderr}`).toBe(exit);
      return stdout.toString();
    },
    start: (line) => {
      const child = spawn(command, line.split(' '), options);
      child.stderr.on('data', (chunk: Buffer) => {
        log += chunk.toString();
      });
      daemons.push(child);
      return child;
    },
    until: (what, probe, options) =>
      waitUntil(what, probe, { ...options, withinMs: 60_000, everyMs: 1_000, story: () => log.slice(-4_000) }),
  };
}
