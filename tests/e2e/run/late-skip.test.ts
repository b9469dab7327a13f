/** A wrapper chooses the variables that follow a secret when it starts, so a later `--skip` must not pass it by. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Child, mainFile, startChild } from '../harness/child.ts';
import { createFleet } from '../harness/fleet.ts';
import { buildRelease, hasCommit, releasesSince } from '../harness/previous-release.ts';

const FIRST = 'the-token-that-is-also-an-encryption-key';
const WAIT = { timeout: 90_000, interval: 150 };
const released = releasesSince('0.5.0')
  .slice(0, 1)
  .filter(({ commit }) => hasCommit(commit));

it.each([{ name: 'this release', commit: undefined }, ...released])(
  'refuses to skip a copy that a running wrapper of $name would replace',
  { timeout: 400_000 },
  async ({ commit }) => {
    const main = commit === undefined ? mainFile : await buildRelease(commit);
    const at = await createFleet({ hubFlags: ['--heartbeat', '300ms', '--quiet-window', '1s'] });
    onTestFinished(at.close);
    const state = ['--state', at.stateOf('a')];
    const env = { API_TOKEN: FIRST, BACKUP_TOKEN: FIRST };
    const file = at.write('searched/app.env', `API_TOKEN=${FIRST}\nBACKUP_TOKEN=${FIRST}\n`);
    await at.rollcall('secret', 'import', 'api', '--env-file', file, '--variable', 'API_TOKEN');
    const config = at.write('state-a.yaml', `scan_paths: [${join(at.dir, 'searched')}]\n`);
    at.startAgent('a', '--config', config, '--join', at.write('a.token', await at.addHost('a')));
    await at.waitUntil('the host has the token', async () => (await at.agentStatus('a')).tokens?.length === 1);
    const connect = (...flags: string[]) => at.rollcall('service', 'connect', file, ...flags, ...state);
    const run = async (from: string): Promise<Child> => {
      const program = ['--', 'sh', '-c', 'echo started; exec sleep 600'];
      const args = ['run', ...state, '--secret', 'api', '--restart', '--file', file, ...program];
      const child = startChild({ name: 'run', main: from, args, env, recorder: at.recorder });
      onTestFinished(async () => void (await child.kill('SIGTERM')));
      await expect.poll(child.stdout, WAIT).toBe('started\n');
      return child;
    };

    expect(await connect()).toMatchObject({ code: 0 });
    const wrapper = await run(main);
    const refused = await connect('--skip', 'BACKUP_TOKEN');
    expect(refused.stderr).toMatch(new RegExp(`^(?=.*managed_file_in_use).*status\\s+${wrapper.pid}`, 's'));
    await wrapper.kill('SIGTERM');
    expect(await connect('--skip', 'BACKUP_TOKEN')).toMatchObject({ code: 0 });

    // The agent tells wrappers of the skip shortly after the command has returned.
    const readShared = () =>
      globSync(`${at.dir}/**/*.earlier`)
        .map((path) => readFileSync(path, 'utf8'))
        .join();
    await expect.poll(readShared, WAIT).toContain('"left":["BACKUP_TOKEN"]');
    // This wrapper knows of the skip, so it is no obstacle to another change.
    await run(mainFile);
    expect(await connect('--reload-command', '/bin/true')).toMatchObject({ code: 0 });
  },
);
