/** A hub with a shared token, and a host on which an ordinary user runs everything in one directory, without systemd. */

import { type ChildProcess, spawn } from 'node:child_process';
import { channel } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { chownSync, copyFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { shellWord } from '@rollcall/protocol';
import { afterAll, beforeAll, expect } from 'vitest';
import { mainFile, root } from '../harness/child.ts';
import type { Fleet, Ran } from '../harness/fleet.ts';
import { runTool } from '../harness/tool.ts';
import { useFleet } from '../harness/use-fleet.ts';

export interface UserHost {
  readonly fleet: () => Fleet;
  readonly path: (name: string) => string;
  readonly write: (name: string, text: string, mode?: number) => string;
  readonly sh: (script: string) => Promise<Ran>;
  /** Runs `rollcall service`. */
  readonly service: (...args: readonly string[]) => Promise<Ran>;
  /** Runs a command until the tests end. Its output goes to the file `output`. */
  readonly start: (command: string) => ChildProcess;
  /** Ends the agent and the hub. */
  readonly stopRollcall: () => Promise<void>;
  readonly startNginx: (sites: string) => void;
  readonly output: () => string;
}

const isRoot = process.getuid?.() === 0;
const NOBODY = 65_534;
export const uid: number = isRoot ? NOBODY : (process.getuid?.() ?? 0);
export const gid: number = isRoot ? NOBODY : (process.getgid?.() ?? 0);
const asUser = isRoot ? ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups'] : [];

/** Reads one token at its start, and listens on the port in its argument. */
const DAEMON = `#!/usr/bin/env node
process.getBuiltinModule('http')
  .createServer(({ headers }, response) => response.writeHead(headers['x-node-token'] === process.env.NODE_TOKEN ? 200 : 401).end())
  .listen(process.argv[2], '127.0.0.1');
`;

export function useUserHost(token: string): UserHost {
  const fleet = useFleet({ hubFlags: ['--heartbeat', '500ms', '--quiet-window', '2s'] });
  const running: ChildProcess[] = [];
  let agent: ChildProcess;
  let home = '';
  const path = (name: string): string => join(home, name);
  const place = () => ({
    cwd: home,
    env: {
      PATH: `${home}:/usr/sbin:/usr/bin:/bin`,
      HOME: home,
      ROLLCALL_SCAN_PROCESSES: String(process.pid),
      ROLLCALL_STATE: path('web-1'),
      NODE_COMPILE_CACHE: path('cache'),
    },
  });
  const host: UserHost = {
    fleet,
    path,
    write(name, text, mode = 0o600) {
      writeFileSync(path(name), text, { mode });
      chownSync(path(name), uid, gid);
      return path(name);
    },
    async sh(script) {
      const ran = await runTool('env', [...asUser, 'sh', '-ec', script], { ...place(), withinMs: 120_000 });
      const stdout = ran.stdout.toString();
      return { ...ran, stdout, json: <T>() => JSON.parse(stdout) as T };
    },
    service: (...args) => host.sh(`rollcall service ${args.map((word) => shellWord(word)).join(' ')}`),
    start(command) {
      const script = `exec >> output 2>&1; exec ${command}`;
      const child = spawn('env', [...asUser, 'sh', '-c', script], { ...place(), stdio: 'ignore' });
      running.push(child);
      return child;
    },
    async stopRollcall() {
      if (agent.kill('SIGTERM')) await once(agent, 'exit');
      await fleet().hub().kill('SIGTERM');
    },
    startNginx(sites) {
      const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path temp;`);
      host.write(
        'nginx.conf',
        `daemon off; pid nginx.pid; events {} http { access_log output; ${temporary.join(' ')}\n${sites} }`,
      );
      host.start(`nginx -p ${home} -e stderr -c nginx.conf`);
    },
    output: () => readFileSync(path('output'), 'utf8'),
  };

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'rc-user-'));
    chownSync(home, uid, gid);
    // The repository may be in a directory that this user cannot enter.
    copyFileSync(process.execPath, path('node'));
    cpSync(dirname(mainFile), path('dist/bundle'), { recursive: true });
    copyFileSync(join(root, 'packages/cli/package.json'), path('package.json'));
    host.write('rollcall', `#!/bin/sh\nexec node -- ${path('dist/bundle/main.js')} "$@"\n`, 0o700);
    host.write('node-daemon', DAEMON, 0o700);
    host.write('join-token', await fleet().addHost('web-1'));
    host.write('web-1.yaml', `scan_paths: [${path('package.json')}]\n`);
    agent = host.start('rollcall agent start --config web-1.yaml --join join-token');
    const file = fleet().write('token', token);
    expect(await fleet().rollcall('secret', 'import', 'fleet-token', '--file', file, '--used-by', 'all')).toMatchObject(
      { code: 0 },
    );
    const hasJoined = async (): Promise<boolean> => (await fleet().host('web-1')).proven['master'] !== undefined;
    await fleet().waitUntil('web-1 has joined', hasJoined, { story: host.output });
  });

  afterAll(async () => {
    await Promise.all(running.filter((child) => child.kill('SIGTERM')).map((child) => once(child, 'exit')));
    channel('rollcall:log').publish(host.output());
    rmSync(home, { recursive: true, force: true });
  });
  return host;
}
