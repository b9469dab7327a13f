import { RollcallError } from '@rollcall/core/errors';
import { describe, expect, it } from 'vitest';
import { hubStatus, notReady, ready } from '../../fixtures/answers.fixture.ts';
import { systemError, transcript } from '../../fixtures/transcript.fixture.ts';
import type { HubPackage } from '../../ports.ts';

const made = {
  dir: '/var/lib/rollcall',
  kekFile: '/var/lib/rollcall.kek',
  hubRootFile: '/var/lib/rollcall/hub-root.json',
  hubRoot: hubStatus.hubRoot,
  certificateRootFile: '/var/lib/rollcall.offline-root-key.ca.pem',
  offlineKeyFile: '/var/lib/rollcall/offline-keys.json',
  operatorSocket: '/var/lib/rollcall/operator.sock',
  listen: '127.0.0.1:7443',
};

function fakeHub() {
  const given: unknown[] = [];
  const hub: HubPackage = {
    initHub: async (options) => {
      given.push(options);
      return made;
    },
    runHub: async (options) => {
      given.push(options);
    },
    backUpHub: () => Promise.reject(new Error('unexpected call')),
    signAuthority: () => expect.unreachable(),
    migrateHubDatabase: () => Promise.reject(new Error('unexpected call')),
    prepareHub: () => Promise.reject(new Error('unexpected call')),
    exportHubFile: () => Promise.reject(new Error('unexpected call')),
    addHubReplica: () => Promise.reject(new Error('unexpected call')),
    recoverHubKek: () => Promise.reject(new Error('unexpected call')),
    rotateHubKek: () => Promise.reject(new Error('unexpected call')),
    restoreHub: () => Promise.reject(new Error('unexpected call')),
    examineHub: () => Promise.reject(new Error('unexpected call')),
  };
  return { given, parts: { '@rollcall/hub': async () => hub } };
}

describe('rollcall hub init', () => {
  it('tells the operator to move the root key to offline storage', async () => {
    const { given, parts } = fakeHub();
    const { exit, stdout } = await transcript(
      ['hub', 'init', '--dir', made.dir, '--listen', '10.0.0.5:7443', '--trust-domain', 'x.org', '--kek-file', '/k'],
      { parts },
    );
    expect(exit).toBe(0);
    expect(given).toEqual([{ dir: made.dir, listen: '10.0.0.5:7443', trustDomain: 'x.org', kekFile: '/k' }]);
    expect(stdout).toContain('Move these root keys to offline storage now.');
    expect(stdout).toContain(made.offlineKeyFile);
    expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
  });

  it('on PostgreSQL says how to start the hub with the same database, and refuses a password in the URL', async () => {
    const { given, parts } = fakeHub();
    const init = (database: string) =>
      transcript(['hub', 'init', '--dir', made.dir, '--database', database, '--database-password-file', '/p'], {
        parts,
      });
    const { stdout } = await init('postgres://u@h/d');
    expect(given).toEqual([{ dir: made.dir, database: 'postgres://u@h/d', databasePasswordFile: '/p' }]);
    expect(stdout).toContain(' --database postgres://u@h/d --database-password-file /p\n');
    const refused = await init('postgres://u:secret@h/d');
    expect([refused.exit, given.length]).toEqual([2, 1]);
    expect(refused.stdout + refused.stderr).not.toContain('secret');
  });

  it.each([
    [['./hub'], { HOME: '/h' }, /^\/h\/\.local\/state\/rollcall\/hub-\d+\.root-key$/],
    [[`${process.cwd()}/hub`], { HOME: '/h', XDG_STATE_HOME: '/s' }, /^\/s\/rollcall\//],
    [['hub', '--root-key-file', '/usb/key'], {}, /^\/usb\/key$/],
  ])('keeps the root key out of the working directory: %#', async (words, env, file) => {
    const { given, parts } = fakeHub();
    await transcript(['hub', 'init', '--dir', ...words], { parts, env });
    expect(given).toMatchObject([{ rootKeyFile: expect.stringMatching(file) }]);
  });

  it('prints one document with --json', async () => {
    expect(await transcript(['hub', 'init', '--dir', made.dir, '--json'], fakeHub())).toMatchObject({
      exit: 0,
      json: made,
    });
  });

  it('reports errors from the hub package', async () => {
    const initHub = () => Promise.reject(new RollcallError('file_unreadable', { file: '/x' }));
    const run = await transcript(['hub', 'init', '--dir', '/x', '--json'], {
      parts: { '@rollcall/hub': async () => ({ ...(await fakeHub().parts['@rollcall/hub']()), initHub }) },
    });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'file_unreadable', details: { file: '/x' } } } });
  });
});

describe('rollcall hub start', () => {
  it('passes its options to the hub', async () => {
    const { given, parts } = fakeHub();
    const words = [
      'hub',
      'start',
      '--dir',
      '/d',
      '--kek-file',
      '/k',
      '--listen',
      'h:1',
      '--metrics',
      'h:2',
      '--heartbeat',
      '500ms',
      '--grace-period',
      '1h',
      '--log-level',
      'warn',
    ];
    const { exit, stdout } = await transcript(words, { parts });
    expect({ exit, stdout }).toEqual({ exit: 0, stdout: 'The hub has stopped.\n' });
    expect(given).toEqual([
      {
        dir: '/d',
        kekFile: '/k',
        listen: 'h:1',
        metrics: 'h:2',
        heartbeatMs: 500,
        gracePeriodMs: 3_600_000,
        logLevel: 'warn',
      },
    ]);
    const bare = fakeHub();
    await transcript(['hub', 'start', '--dir', '/d'], bare);
    expect(bare.given).toEqual([{ dir: '/d' }]); // `toEqual` ignores undefined properties.
  });

  it('distinguishes a missing package from a broken one', async () => {
    const missing = await transcript(['hub', 'start', '--dir', '/d', '--json']);
    expect(missing).toMatchObject({
      exit: 2,
      json: { error: { code: 'package_missing', hint: expect.stringContaining('install.md') } },
    });
    const broken = Object.assign(new Error("Cannot find package 'fastify' imported from @rollcall/hub"), {
      code: 'ERR_MODULE_NOT_FOUND',
    });
    const run = await transcript(['hub', 'start', '--dir', '/d', '--json'], {
      parts: { '@rollcall/hub': () => Promise.reject(broken) },
    });
    expect(run).toMatchObject({ exit: 1, json: { error: { code: 'internal' } } });
    expect(await transcript(['agent', 'status', '--state', '/s', '--json'])).toMatchObject({
      exit: 2,
      json: { error: { code: 'package_missing' } },
    });
  });
});

describe('rollcall hub status', () => {
  it('shows the checks and a hub-root file that can be copied', async () => {
    const { exit, stdout } = await transcript(['hub', 'status'], { answers: { hubStatus } });
    expect(exit).toBe(0);
    expect(stdout).toMatch(/FAILS +certificate_lifetime/);
    expect(JSON.parse(stdout.slice(stdout.indexOf('{')))).toEqual(hubStatus.hubRoot);
  });
});

describe('rollcall hub readiness', () => {
  it('exits 0 when ready, and otherwise 3 with the problems', async () => {
    const good = await transcript(['hub', 'readiness'], { answers: { readiness: ready } });
    expect(good).toMatchObject({ exit: 0, stderr: '' });
    expect(good.stdout).toMatch(/^READY\n/);
    const bad = await transcript(['hub', 'readiness'], { answers: { readiness: notReady } });
    expect(bad).toMatchObject({ exit: 3, stderr: '' });
    expect(bad.stdout).toMatch(/^NOT READY: 3 problems\n/);
    expect(bad.stdout.replace(/\s+/g, ' ')).toContain('… and 90 more (see --json) The host has not used');
    expect(bad.stdout).toContain('  agent-7\n    The host published a key that differs from its pinned key.\n');
    expect(bad.stdout).toContain('  hub\n    The background jobs have stopped. Restart the hub.\n');
  });

  it('is not ready without hosts', async () => {
    const run = await transcript(['hub', 'readiness'], {
      answers: { readiness: { ...ready, ready: false, examined: 0 } },
    });
    expect(run.exit).toBe(3);
    expect(run.stdout).toContain('no hosts are registered');
  });

  it.each([
    [{ safeToRetire: { master: true } }, 'safe'],
    [{ retireNow: { master: true }, previousVerifiesUntil: notReady.previousVerifiesUntil }, 'possible now'],
    [{ previousVerifiesUntil: notReady.previousVerifiesUntil }, 'not yet'],
    [{}, 'nothing to retire'],
  ])('shows whether the old version can be retired: %j is %s', async (facts, verdict) => {
    const { stdout } = await transcript(['hub', 'readiness'], { answers: { readiness: { ...ready, ...facts } } });
    expect(stdout.replace(/\s+/g, ' ')).toContain(verdict);
  });
});

it('reports a permission error for another user’s socket', async () => {
  const run = await transcript(['hub', 'status'], { send: () => Promise.reject(systemError('EACCES')) });
  expect(run.stderr).toContain('permission denied');
});

it('rollcall hub restore says why it did not use the checkpoint', async () => {
  const restored = { backupAt: '2026-12-21T02:00:00.000Z', checkpointAt: null, recovered: [], lostAuditRecords: 0 };
  const hub: HubPackage = {
    ...(await fakeHub().parts['@rollcall/hub']()),
    restoreHub: async () => ({ ...restored, lost: null, unusedCheckpoint: { file: '/c', because: 'not_newer' } }),
  };
  const parts = { '@rollcall/hub': async () => hub };
  const { stdout } = await transcript(['hub', 'restore', 'night.backup', '--dir', made.dir], { parts });
  expect(stdout).toContain('The checkpoint /c was not used, because it is not newer than the backup.');
});

it.each([null, { changes: 0, versions: [] }])(
  'rollcall hub restore warns about operators only without a trust record: %j',
  async (lost) => {
    const restored = { backupAt: '2026-12-21T02:00:00.000Z', checkpointAt: null, recovered: [], lostAuditRecords: 0 };
    const hub: HubPackage = {
      ...(await fakeHub().parts['@rollcall/hub']()),
      restoreHub: async () => ({ ...restored, lost }),
    };
    const parts = { '@rollcall/hub': async () => hub };
    const { stdout } = await transcript(['hub', 'restore', 'night.backup', '--dir', made.dir], { parts });
    expect(stdout.includes('rollcall operator list')).toBe(lost === null);
    expect(stdout).not.toContain('changes made after the backup are lost');
  },
);
