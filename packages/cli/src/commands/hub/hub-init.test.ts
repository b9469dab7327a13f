import { expect, it } from 'vitest';
import { hubStatus } from '../../fixtures/answers.fixture.ts';
import { type Given, transcript } from '../../fixtures/transcript.fixture.ts';
import type { HubPackage } from '../../ports.ts';

const CONFIG = '/etc/rollcall/hub.yaml';
const PACKAGED = 'dir: /var/lib/rollcall\nkek_file: /etc/rollcall/kek\n';

/** `calls` has the options that the hub package received. */
function machineWith(files: Record<string, { text: string }> = {}, uid = 0) {
  const calls: unknown[] = [];
  const paths = { kekFile: '', hubRootFile: '', offlineKeyFile: '', certificateRootFile: '', operatorSocket: '' };
  const hub: Partial<HubPackage> = {
    initHub: async (options) => {
      calls.push(options);
      return { ...paths, dir: options.dir, hubRoot: hubStatus.hubRoot, listen: '' };
    },
    runHub: async (options) => void calls.push(options),
  };
  const given: Given = {
    files,
    parts: { '@rollcall/hub': async () => hub as HubPackage },
    configFiles: {
      uid,
      makeDirectory: async () => undefined,
      put: async ({ path, text }) => {
        files[path] = { text };
        return true;
      },
    },
  };
  return { calls, files, run: (line: string) => transcript(line.split(' '), given) };
}

it.each(['hub start', 'hub start --dir /var/lib/rollcall'])('%s finds the default paths', async (start) => {
  const { calls, run } = machineWith();
  expect((await run('hub init')).stdout).toContain('Next:\n  rollcall hub start\n');
  await run(start);
  expect(calls).toMatchObject(Array(2).fill({ dir: '/var/lib/rollcall', kekFile: '/etc/rollcall/kek' }));
});

it('keeps using a key beside the default directory', async () => {
  const { calls, run } = machineWith({ [CONFIG]: { text: PACKAGED }, '/var/lib/rollcall.kek': { text: '' } });
  await run('hub start --dir /var/lib/rollcall');
  expect(calls).toEqual([{ dir: '/var/lib/rollcall' }]);
});

it('finds the database, but never sends its password to another one', async () => {
  const { calls, run } = machineWith();
  await run('hub init --dir /srv/hub --database postgres://u@one/d --database-password-file /p');
  await run('hub start --dir /srv/hub');
  await run('hub start --dir /srv/hub --database postgres://u@other/d');
  expect(calls[1]).toMatchObject({ database: 'postgres://u@one/d', databasePasswordFile: '/p' });
  expect(calls[2]).toEqual({ dir: '/srv/hub', database: 'postgres://u@other/d' });
});

it('does not change an existing configuration, and does not start a hub that contradicts it', async () => {
  const { calls, files, run } = machineWith({ [CONFIG]: { text: PACKAGED } });
  expect((await run('hub init --trust-record /t --start')).stderr).toContain('trust_record: must be');
  expect(calls).toEqual([]);
  expect((await run('hub init --trust-record /t')).stdout).toContain(' --trust-record /t\n');
  expect(files).toEqual({ [CONFIG]: { text: PACKAGED } });
});

it('needs root only for the default directory', async () => {
  const { run } = machineWith({}, 1000);
  expect(await run('hub init')).toMatchObject({ exit: 2, stderr: expect.stringContaining('--dir DIR') });
  expect(await run('hub init --dir /srv/hub')).toMatchObject({ exit: 0 });
});

it.each(['heartbeat: 5s\n', 'not: [yaml'])('never changes a file beside the directory: %j', async (text) => {
  const { files, run } = machineWith({ '/srv/hub.config.yaml': { text } });
  expect(await run('hub init --dir /srv/hub --start')).toMatchObject({ exit: 2 });
  const { exit, stdout, stderr } = await run('hub init --dir /srv/hub');
  expect(exit).toBe(0);
  expect(stderr).toContain('/srv/hub.config.yaml does not describe this hub');
  expect(stdout).toContain('rollcall hub start --dir /srv/hub --kek-file ');
  expect(files).toEqual({ '/srv/hub.config.yaml': { text } });
});
