/** Keys at a real hub. The test plays two agents, each with one program. */

import type { Phase } from '@rollcall/core/rotation';
import type { CreateSecretBody, ServiceReport, TokenFileReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { addWebPool, EXPIRE_AFTER_MS, joinWith, recover, runFor } from '../../fleet/pools/pool.fixture.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { containHost } from '../contain/contain-host.ts';
import { continueCompromises } from '../contain/continue-compromises.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { declareSecret } from '../manage-secrets/declare-secret.ts';
import { destroyDisabledVersion, enableVersion } from '../manage-secrets/disabled-versions.ts';
import { acceptUnverified } from './accept-unverified.ts';
import { excludeRotation, pauseRotation, resumeRotation } from './change-rotation.ts';
import { observeRotations } from './observe-rotations.ts';
import { planRotation } from './plan.ts';
import { probeHub, rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from './rotation.ts';
import { rotatorOf } from './rotator-of.ts';
import { showRotation } from './show-rotation.ts';

interface Played {
  readonly host: TestHost;
  /** `null`: the host has no token file. */
  file: Partial<TokenFileReport> | null;
  /** How the program answers an order. */
  result: string;
  order: number;
  /** Set if the program runs behind a wrapper: the uses of version 1, and who has made one since the last report. */
  wrapper?: { uses: number; caller?: string | undefined };
}

let hub: TestHub;
let [a, b] = [] as unknown as [Played, Played];
beforeEach(async () => {
  hub = await createTestHub({ settings: { quietWindowMs: 60_000 }, ask: { replica: (text) => probeHub(hub, text) } });
  const play = async (id: string): Promise<Played> => ({
    host: await joinNew(hub, id),
    file: {},
    result: 'passed',
    order: 0,
  });
  [a, b] = [await play('a'), await play('b')];
});

async function beat(one: Played): Promise<void> {
  const { send = null, revision = null, list } = one.host.tokens.get('key') ?? {};
  const reencryption = { order: one.order, state: one.order === 0 ? 'idle' : one.result };
  const program = {
    id: 'run-1',
    service: 'web',
    state: 'up',
    isBehind: false,
    handover: 'holds',
    budget: '1',
    reencryption,
  };
  const file = { name: 'run', secret: 'key', version: send, revision, digest: null, state: 'reloaded' } as const;
  const tokenFiles = one.file
    ? [{ ...file, checksTokens: false, hasList: list !== undefined, programs: [program], ...one.file }]
    : [];
  one.order =
    (await one.host.heartbeat(hub, { body: { tokenFiles, ...reportWrapper(one) } })).reencrypt?.[0]?.order ?? one.order;
}

function reportWrapper({ host, wrapper }: Played): { services?: ServiceReport[] } {
  if (wrapper === undefined) return {};
  const { revision = 0, accept = [], refuse = [] } = host.tokens.get('key') ?? {};
  const [accepts = [], refuses = []] = [accept, refuse].map((all) => all.map(({ version }) => version));
  const at = new Date(hub.clock.now()).toISOString();
  const samples = wrapper.caller
    ? [{ at, address: '192.0.2.7', userAgent: wrapper.caller, route: '', host: null, version: 1 }]
    : [];
  [wrapper.uses, wrapper.caller] = [wrapper.uses + samples.length, undefined];
  const usage = { secret: 'key', counter: 'A'.repeat(22), uses: [{ version: 1, count: wrapper.uses }], samples };
  const probe = { secret: 'key', revision, accepts, refuses, randomRefused: true, at };
  return { services: [{ name: 'run', secret: 'key', wrapper: {}, probe, usage }] };
}

/** Goes on until the rotation stands still, and returns its phase with what holds it. */
async function settle(online = [a, b]): Promise<string> {
  for (let idle = 0; idle < 3; ) {
    await hub.wall.advance(1_000);
    for (const one of online) await beat(one);
    await observeRotations(hub, new AbortController().signal);
    idle = (await stepRotations(hub)) ? 0 : idle + 1;
  }
  const { rotation, blockers, unverified = [] } = await showRotation(hub, 'key');
  return [rotation.phase, ...[...blockers, ...unverified].map(({ who, code }) => `${who} ${code}`)].join(', ');
}

async function create(declared: Partial<CreateSecretBody>): Promise<void> {
  await createSecret(hub, { name: 'key', usedBy: ['all'], ...declared }, operator);
  for (const one of [a, b, a, b]) await beat(one);
}

const start = (terms: Partial<StartInput> = {}) => codeOf(rotateSecret(hub, { secret: 'key', auto: 'all', ...terms }));
const states = () => hub.secrets.versions('key').map(({ state }) => state);
const acceptedBy = ({ host }: Played) => host.tokens.get('key')?.accept.map(({ version }) => version);
const SIGNS = { use: 'signs', lifetime: '2h', list: 'comma' } as const;
const ENCRYPTS = { use: 'encrypts', list: 'comma' } as const;

describe('Readable keys', () => {
  it('switches no host while a process, a copy or a silent host lacks the new version', async () => {
    await create(SIGNS);
    b.file = null;
    await beat(b);
    await start();
    expect(await settle([a])).toContain('accept, b delivery_unconfirmed');
    b.file = { state: 'unreloaded' };
    expect(await settle()).toBe('accept, b scan_pending, b token_file_not_reloaded');
    [b.file, b.host.copies] = [{}, [{ secret: 'key', version: 1, place: '/etc/app.env' }]];
    expect(await settle()).toBe('accept, b copy_found');
    b.host.copies = [];
    expect(await settle()).toBe('observe, key signatures_valid');
  });

  it('stops until a program has the key, and gets it as a list', async () => {
    [a.file, b.file] = [null, null];
    await create({ use: 'signs', lifetime: '2h' });
    await start();
    expect(await settle()).toBe('accept, key no_program');
    a.file = {};
    expect(await settle()).toBe('accept, a/run list_missing');
    await declareSecret(hub, 'key', { list: 'OLD_KEYS=comma' }, operator);
    expect(await settle()).toBe('observe, key signatures_valid');
  });

  it('counts the lifetime in a rollback from when the last process has returned', async () => {
    await create(SIGNS);
    await start();
    await settle();
    b.file = { state: 'unreloaded' };
    await rollBackRotation(hub, 'key', 'a test', operator);
    await settle();
    await hub.wall.advance(3 * HOUR_MS);
    b.file = {};
    await settle();
    await hub.wall.advance(1.9 * HOUR_MS);
    expect(await settle()).toBe('reverting, key signatures_valid');
    await hub.wall.advance(0.1 * HOUR_MS);
    expect(await settle()).toBe('rolled_back');
  });

  it('orders one re-encryption at a time, and needs new results for a rollback', async () => {
    await create(ENCRYPTS);
    a.result = 'running';
    await start({ auto: 'to_disable' });
    expect([await settle(), a.order > 0, b.order]).toEqual([
      'observe, a reencryption_running, b reencryption_pending',
      true,
      0,
    ]);
    a.result = 'passed';
    expect(await settle()).toBe('observe');
    const { order } = b;
    await rollBackRotation(hub, 'key', 'a test', operator);
    expect([await settle(), b.order === order]).toEqual(['rolled_back', false]);
  });

  it('keeps the new version in a rollback from accept until each program has verified its data without it', async () => {
    await create(ENCRYPTS);
    await start({ auto: 'off' });
    expect(await settle()).toBe('accept');
    b.result = 'incomplete';
    await rollBackRotation(hub, 'key', 'a test', operator);
    expect([await settle(), acceptedBy(a), acceptedBy(b)]).toEqual(['reverting, b old_key_needed', [2, 1], [2, 1]]);
    b.result = 'passed';
    expect([await settle(), acceptedBy(b)]).toEqual(['rolled_back', [1]]);
  });

  it('withdraws a signing key from accept at once', async () => {
    await create(SIGNS);
    await start({ auto: 'off' });
    await settle();
    await rollBackRotation(hub, 'key', 'a test', operator);
    expect(await settle()).toBe('rolled_back');
  });

  it('ends a rollback without a proof only if the operator excludes the programs', async () => {
    b.file = null;
    await create(ENCRYPTS);
    await start({ auto: 'off' });
    a.file = { state: 'unreloaded' };
    await settle();
    await rollBackRotation(hub, 'key', 'the program does not start with the new key', operator);
    expect(await settle()).toMatch(/^reverting, .*a token_file_not_reloaded/);
    await excludeRotation(hub, 'key', { exclude: ['a'], reason: 'it never ran with the new key' }, operator);
    expect([await settle(), acceptedBy(a)]).toEqual(['rolled_back', [1]]);
  });

  it('waits in a rollback for the only program with data, although the rotation had excluded it', async () => {
    b.file = null;
    await create(ENCRYPTS);
    a.result = 'running';
    await start();
    await settle();
    await excludeRotation(hub, 'key', { exclude: ['a', 'b'], reason: 'they are offline' }, operator);
    expect(await settle([])).toBe('observe, key reencryption_missing');
    await rollBackRotation(hub, 'key', 'a test', operator);
    expect(await settle([])).toMatch(/^reverting, a /);
    expect((await showRotation(hub, 'key')).rotation.excluded).toEqual(['b']);
    a.result = 'incomplete';
    expect([await settle(), acceptedBy(a)]).toEqual(['reverting, a old_key_needed', [2, 1]]);
    a.result = 'passed';
    expect(await settle()).toBe('rolled_back');
  });

  it('enters no phase that removes a version unless the phase before has run --verify', async () => {
    await create(ENCRYPTS);
    await start({ auto: 'off' });
    const rotator = rotatorOf('key');
    const enter = (phase: Phase): Promise<void> =>
      commitChange(hub, async (tx) => {
        const view = await rotator.view(hub, tx, await readRotation(hub, tx, 'key'));
        await enterPhase(hub, tx, {
          rotator,
          view,
          after: { ...view.rotation, phase },
          actor: operator,
          because: 'a test',
        });
      });
    for (const phase of ['withdrawing', 'rolled_back', 'disable', 'done'] as const)
      await expect(enter(phase)).rejects.toThrow('without --verify');
    await enter('reverting');
    expect(hub.secrets.rotation('key')?.phase).toBe('reverting');
  });

  it('rolls a finished rotation back once every program has the old key again, and verifies before it ends', async () => {
    await create(ENCRYPTS);
    await start({ exclude: ['b'] });
    expect(await settle()).toBe('done');
    [b.file, b.result] = [{ state: 'unreloaded', problem: 'reload_failed' }, 'incomplete'];
    await rollBackRotation(hub, 'key', 'a test', operator);
    expect(await settle()).toBe('reverting, b token_file_not_reloaded, key return_pending');
    expect([a.host.tokens.get('key')?.send, acceptedBy(a)]).toEqual([2, [2, 1]]);
    b.file = {};
    expect([await settle(), a.host.tokens.get('key')?.send]).toEqual(['reverting, b old_key_needed', 1]);
    b.result = 'passed';
    expect([await settle(), states()]).toEqual(['rolled_back', ['current', 'disabled']]);
  });

  it('keeps the new signing key for its lifetime when a finished rotation is rolled back', async () => {
    await create(SIGNS);
    await start();
    await settle();
    await hub.wall.advance(2 * HOUR_MS);
    expect(await settle()).toBe('done');
    await rollBackRotation(hub, 'key', 'a test', operator);
    expect([await settle(), acceptedBy(a)]).toEqual(['reverting, key signatures_valid', [2, 1]]);
    await hub.wall.advance(2 * HOUR_MS);
    expect([await settle(), acceptedBy(a)]).toEqual(['rolled_back', [1]]);
  });

  it.each(['this release', 'an earlier release'])(
    'never returns to an encryption key whose leak %s has handled',
    async (release) => {
      await create(ENCRYPTS);
      await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
      expect(await settle()).toBe('done');
      if (release === 'an earlier release') hub.tamper("delete from meta where key = 'exposure key'");
      else expect((await showRotation(hub, 'key')).actions).toBeUndefined();
      expect(await codeOf(rollBackRotation(hub, 'key', 'a test', operator))).toBe('version_leaked');
      await start();
      expect([await settle(), await codeOf(rollBackRotation(hub, 'key', 'a test', operator))]).toEqual([
        'done',
        'done',
      ]);
    },
  );

  it('never lets a deadline, a leak or a timer remove a version of an encryption key that data may need', async () => {
    await create(ENCRYPTS);
    const deadlineMs = hub.clock.now() + HOUR_MS;
    expect([await start({ deadlineMs }), await start({ overwrite: true })]).toEqual([
      'key_has_no_deadline',
      'key_not_overwritten',
    ]);
    b.result = 'failed';
    expect(await start({ reason: 'leak', deadlineMs })).toBe('done');
    await hub.wall.advance(2 * HOUR_MS);
    expect([await settle(), b.host.tokens.get('key')?.accept.length]).toEqual(['observe, b reencryption_failed', 2]);
    b.result = 'passed';
    expect(await settle()).toBe('done');
    await enableVersion(hub, 'key', { version: 1, forMs: 1 }, operator);
    await stepRotations(hub);
    for (const hours of [1, 24 * 31]) {
      await hub.wall.advance(hours * HOUR_MS);
      await stepRotations(hub);
    }
    expect(states()).toEqual(['disabled', 'current']);
    await destroyDisabledVersion(hub, 'key', 1, operator);
    expect(states()).toEqual(['destroyed', 'current']);
  });
});

it.each([
  ['every program has re-encrypted its data', {}, []],
  ['a host is excluded', { exclude: ['b'] }, ['excluded']],
])('says whether an encryption key is verified if %s', async (_name, terms, codes) => {
  await create(ENCRYPTS);
  await start(terms);
  expect(await settle()).toBe('done');
  expect((await showRotation(hub, 'key')).verification?.reasons.map(({ code }) => code)).toEqual(codes);
});

it.each([
  [true, []],
  [false, [{ code: 'risks', text: 'The rotation continued with the risk list_missing for run on b.' }]],
])('verifies a signing key only if every program has its list (%s)', async (hasList, reasons) => {
  b.file = { hasList };
  await create(SIGNS);
  await acceptUnverified(
    hub,
    'key',
    { code: 'list_missing', reason: 'a test', inAdvance: true, who: ['all'] },
    operator,
  );
  await start();
  await settle();
  await hub.wall.advance(2 * HOUR_MS);
  expect(await settle()).toBe('done');
  expect((await showRotation(hub, 'key')).verification).toMatchObject({ verified: hasList, reasons });
});

it('does not verify a leaked signing key if its deadline passes while a program still has it', async () => {
  await create(SIGNS);
  await start({ reason: 'leak', deadlineMs: hub.clock.now() + 3 * HOUR_MS, auto: 'to_disable' });
  await settle();
  await hub.wall.advance(2 * HOUR_MS);
  expect(await settle()).toBe('observe');
  await advanceRotation(hub, 'key', 'observe', operator);
  b.file = { state: 'unreloaded', problem: 'reload_failed' };
  expect(await settle()).toBe('disable, b token_file_not_reloaded');
  await hub.wall.advance(HOUR_MS);
  expect(await settle()).toBe('done');
  expect((await showRotation(hub, 'key')).verification?.reasons).toMatchObject([{ code: 'phase_forced' }]);
});

it('ends a leaked signing key at its deadline, before the lifetime', async () => {
  await create(SIGNS);
  await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  expect(await settle()).toBe('observe, key signatures_valid');
  await hub.wall.advance(HOUR_MS);
  expect([await settle(), states()]).toEqual(['done', ['destroyed', 'current']]);
  expect((await showRotation(hub, 'key')).verification?.reasons).toMatchObject([{ code: 'phase_forced' }]);
});

it('rotates no encryption key without a list', async () => {
  await create({ use: 'encrypts' });
  expect(await start()).toBe('key_list_missing');
  await declareSecret(hub, 'key', { list: 'comma' }, operator);
  expect(await start()).toBe('done');
});

it('keeps a proof through a deployment, but not after a process has had the old key', async () => {
  await create(ENCRYPTS);
  await start({ auto: 'to_disable' });
  expect(await settle()).toBe('observe');
  [a.order, a.result] = [0, 'incomplete'];
  expect(await settle()).toBe('observe');
  b.file = { state: 'unreloaded', problem: 'run_process_running' };
  await settle();
  b.file = {};
  expect(await settle()).toBe('observe, a old_key_needed, b reencryption_pending');
});

it('repeats no order during a pause', async () => {
  await create(ENCRYPTS);
  a.result = 'failed';
  await start();
  await settle();
  await pauseRotation(hub, 'key', 'the database is overloaded', operator);
  a.order = 0;
  await beat(a);
  expect(a.order).toBe(0);
  await resumeRotation(hub, 'key', operator);
  await beat(a);
  expect(a.order).toBeGreaterThan(0);
});

it('searches a host after its restart, and takes a process with both keys for no copy', async () => {
  await create(SIGNS);
  [a.file, a.host.scan] = [{ state: 'unreloaded' }, undefined];
  await hub.wall.advance(1_000);
  await start();
  expect(await settle()).toBe('accept, a scan_pending, a token_file_not_reloaded');
  const old = { secret: 'key', version: 1, place: 'gunicorn', pid: 7 };
  [a.file, a.host.copies] = [{}, [old]];
  expect(await settle()).toBe('accept, a copy_found');
  [a.host.scan, a.host.copies] = ['each time', [old, { ...old, version: 2 }]];
  expect(await settle()).toBe('observe, key signatures_valid');
});

it('stops until every instance of a service can re-encrypt', async () => {
  b.file = {
    programs: [{ id: 'run-2', service: 'web', state: 'up', isBehind: false, handover: 'holds', budget: '1' }],
  };
  await create(ENCRYPTS);
  expect(await planRotation(hub, 'key')).toMatchObject({
    reencrypts: ['a/web'],
    unverified: [{ code: 'reencryption_partial' }],
  });
  await start();
  expect(await settle()).toBe('accept, b/run reencryption_partial');
  b.file = {};
  expect(await settle()).toBe('done');
});

it('names a known copy in the plan', async () => {
  await create(SIGNS);
  expect((await planRotation(hub, 'key')).blockers).toEqual([]);
  a.host.copies = [{ secret: 'key', version: 1, place: '/etc/app.env' }];
  await beat(a);
  expect((await planRotation(hub, 'key')).blockers).toMatchObject([{ who: 'a', code: 'copy_found' }]);
});

it('gives a running rotation no deadline for a compromised host, and starts another after it', async () => {
  await create(ENCRYPTS);
  a.result = 'running';
  await start();
  await settle();
  await containHost(hub, 'b', {}, operator);
  await containHost(hub, 'b', { trust: ['a'] }, operator);
  expect(hub.secrets.rotation('key')).toMatchObject({ to: 2, terms: { deadlineMs: null } });
  a.result = 'passed';
  expect(await settle([a])).toBe('done');
  await continueCompromises(hub);
  expect([await settle([a]), states()]).toEqual(['done', ['disabled', 'disabled', 'current']]);
});

it.each(['returns', 'is given up'])(
  'keeps the old key for the data of a vanished host until that %s',
  async (ending) => {
    const host = await joinWith(hub, await addWebPool(hub), 'web-1');
    const web: Played = { host, file: {}, result: 'running', order: 0 };
    await create(ENCRYPTS);
    await start();
    expect(await settle([a, b, web])).toMatch(/^observe, .*web-1 reencryption_running/);
    await runFor(hub, 3 * EXPIRE_AFTER_MS, () => Promise.all([beat(a), beat(b)]));
    expect(await settle()).toBe('observe, pool:web/run service_vanished');
    if (ending === 'returns') {
      await recover(hub, host);
      await runFor(hub, EXPIRE_AFTER_MS, () => Promise.all([a, b, web].map(beat)));
      expect(await settle([a, b, web])).toBe('observe, web-1 reencryption_running');
      web.result = 'passed';
    } else await acceptUnverified(hub, 'key', { code: 'service_vanished', reason: 'its data is shared' }, operator);
    expect(await settle(ending === 'returns' ? [a, b, web] : [a, b])).toMatch(/^done/);
  },
);

describe('a signing key behind a wrapper', () => {
  const ONE_KEY = { use: 'signs', lifetime: '2h' } as const;
  async function later(ms: number, caller?: string): Promise<string> {
    await hub.wall.advance(ms);
    a.wrapper = { uses: 0, ...a.wrapper, caller };
    return settle();
  }

  it('needs no list for the wrapped program or a signer, but for any other', async () => {
    [a.file, b.file] = [{ checksTokens: true }, { onlySigns: true }];
    await create(ONE_KEY);
    await start();
    expect(await settle()).toBe('accept, a/run list_missing, b/run list_missing');
    b.file = {};
    expect(await later(0)).toBe('accept, b/run list_missing');
    b.file = { onlySigns: true };
    expect(await settle()).toBe('observe, a/run quiet_window, key signatures_valid');
    expect((await planRotation(hub, 'key')).assumedSigners).toEqual(['b/run']);
  });

  it('takes a process with the old version for a copy only after the switch', async () => {
    b.file = null;
    await create(ONE_KEY);
    a.host.copies = [{ secret: 'key', version: 1, place: '/etc/app.env' }];
    await start();
    expect(await later(0)).toBe('accept, a copy_found');
    a.host.copies = [{ secret: 'key', version: 1, place: 'api', pid: 7 }];
    expect(await settle()).toMatch(/^observe, .*a copy_found/);
  });

  it.each([
    [1, 'observe, a/run quiet_window, key signatures_valid', 'observe'],
    [3, 'observe, a/run old_version_used, a/run caller_not_switched', 'observe, a/run caller_not_switched'],
  ])('judges an old signature after %i h', async (hours, atOnce, afterWindow) => {
    b.file = null;
    await create(ONE_KEY);
    await start();
    await later(0);
    expect(await later(hours * HOUR_MS, 'signer/1')).toBe(atOnce);
    // The quiet window counts only time for which the service has reported.
    for (let round = 0; round < 8; round += 1) await later(round === 0 ? 2 * HOUR_MS : 10_000);
    expect(await settle()).toBe(afterWindow);
  });
});
