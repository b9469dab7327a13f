/** A restore must not undo a rotation unnoticed. */
import { copyFileSync, rmSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { checkHosts } from '../../monitoring/health/host-checks.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { setDeadline } from '../rotate/change-rotation.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { startRehearsal } from '../schedule/rehearse.ts';
import { acceptRestore } from './accept-restore.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'web-1');
  await importToken(hub);
  await heartbeats();
});

async function heartbeats(): Promise<void> {
  for (let round = 0; round < 4; round += 1) {
    await host.heartbeat(hub);
    while (await stepRotations(hub));
  }
}

/** Excludes the hub as a verifier, which other tests cover. */
const start = (changes: Partial<StartInput> = {}) =>
  rotateSecret(hub, { secret: 'fleet', exclude: ['replica:local'], ...changes });
const advance = () => advanceRotation(hub, 'fleet', undefined, operator);
const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;
const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);

async function reachObserve(changes: Partial<StartInput>): Promise<void> {
  await start(changes);
  await advance();
  await heartbeats();
  await advance();
  expect(await phase()).toBe('observe');
}

describe('while the trust record cannot be written', () => {
  it.each([
    ['rotation of a token', () => start()],
    ['rotation of the master key', () => rotateSecret(hub)],
    ['rehearsal', () => startRehearsal(hub, { secret: 'fleet' }, operator)],
  ])('a %s does not start', async (_what, begin) => {
    hub.trustStorage.error = 'ENOSPC';
    expect(await codeOf(begin())).toBe('trust_record_unwritable');
    hub.trustStorage.error = undefined;
    expect(await codeOf(begin())).toBe('done');
  });

  it('an operator cannot disable the old version', async () => {
    await reachObserve({});
    await heartbeats();
    hub.trustStorage.error = 'ENOSPC';
    expect(await codeOf(advance())).toBe('phase_blocked');
    expect([await blockers(), await probeHub(hub, OLD_TOKEN)]).toEqual([['hub trust_record_unwritable'], 'accepted']);
    hub.trustStorage.error = undefined;
    await advance();
    expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
  });

  it('an automatic rotation waits, and continues by itself', async () => {
    await start({ auto: 'all' });
    for (let round = 0; round < 12 && (await phase()) !== 'observe'; round += 1) {
      await host.heartbeat(hub);
      await stepRotations(hub);
    }
    hub.trustStorage.error = 'ENOSPC';
    await heartbeats();
    expect([await phase(), await blockers()]).toEqual(['observe', ['hub trust_record_unwritable']]);
    hub.trustStorage.error = undefined;
    await hub.trust.save();
    await heartbeats();
    expect(await phase()).toBe('done');
  });

  it('a rotation after a leak starts, and its deadline disables the old version', async () => {
    hub.trustStorage.error = 'ENOSPC';
    await start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
    await hub.wall.advance(HOUR_MS);
    await stepRotations(hub);
    expect([await phase(), await probeHub(hub, OLD_TOKEN)]).toEqual(['disable', 'refused']);
  });

  it('a rollback starts', async () => {
    await start();
    hub.trustStorage.error = 'ENOSPC';
    await rollBackRotation(hub, 'fleet', 'a test', operator);
    expect(await phase()).toBe('withdrawing');
  });
});

describe('after a restore without the trust record', () => {
  const ahead = async () => (await showSecret(hub, hub.db, 'fleet')).ahead;

  /** Loses the changes that `act` makes. */
  async function restoreAfter(act: () => Promise<void>): Promise<void> {
    hub.tamper(`vacuum into '${hub.file}.backup'`);
    await act();
    await heartbeats();
    expect([await phase(), await ahead()]).toEqual(['done', undefined]);
    await hub.close();
    for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
    copyFileSync(`${hub.file}.backup`, hub.file);
    hub.trustStorage.bytes = undefined;
    hub = await hub.restart();
    await acceptRestore(hub, operator);
    await heartbeats();
    expect(await ahead()).toEqual(['web-1']);
    expect(await checkHosts(hub)).toMatchObject([{ name: 'hosts_ahead', ok: false }]);
  }

  async function loseEndOfRotation(): Promise<void> {
    await start();
    await restoreAfter(async () => {
      for (let step = 0; step < 3; step += 1) {
        await heartbeats();
        await advance();
      }
    });
  }

  it('a rotation that would move hosts back starts only with a confirmation', async () => {
    await restoreAfter(async () => {
      await start({ auto: 'all' });
      await heartbeats();
    });
    hub = await hub.restart();
    await expect(start()).rejects.toMatchObject({ code: 'hosts_ahead', details: { hosts: ['web-1'] } });
    await start({ overwrite: true });
    // The host knows version 2 with another value.
    expect((await showRotation(hub, 'fleet')).rotation.to).toBeGreaterThan(2);
    expect(await ahead()).toBeUndefined();
  });

  it('the restored rotation does not switch a host that is ahead', async () => {
    await loseEndOfRotation();
    const held = host.tokens.get('fleet');
    await advance();
    await heartbeats();
    expect([await phase(), await blockers()]).toEqual(['switch', ['web-1 host_ahead']]);
    expect(host.tokens.get('fleet')).toEqual(held);
  });

  it.each([
    ['has only switched', { version: 1 }, 2, true],
    ['has disabled the old version', undefined, 2, false],
    ['accepts a later version', { version: 3 }, 2, false],
    ['sends a later version', { version: 2 }, 3, false],
  ])('switches a host that is ahead only if it loses nothing: it %s', async (_what, other, version, continues) => {
    await loseEndOfRotation();
    const digest = '00'.repeat(16);
    const file = { name: 'api', secret: 'fleet', revision: 9, state: 'reloaded', version, digest } as const;
    const body = { tokenFiles: [{ ...file, ...(other && { alsoAccepts: { ...other, digest } }) }] };
    await advance();
    // A file without a probe gets this time before the first switch.
    await hub.wall.advance(2_000);
    await host.heartbeat(hub, { body });
    while (await stepRotations(hub));
    expect((await showRotation(hub, 'fleet')).progress.switched).toBe(continues ? 1 : 0);
  });

  it('a rollback needs a confirmation', async () => {
    await loseEndOfRotation();
    expect((await showRotation(hub, 'fleet')).ahead).toEqual(['web-1']);
    expect(await codeOf(rollBackRotation(hub, 'fleet', 'stuck', operator))).toBe('hosts_ahead');
    expect(await codeOf(rollBackRotation(hub, 'fleet', 'stuck', operator, { overwrite: true }))).toBe('done');
    expect((await showRotation(hub, 'fleet')).ahead).toBeUndefined();
  });

  it('a confirmed rollback also moves back a host that the hub has not switched yet', async () => {
    await loseEndOfRotation();
    await advance();
    await rollBackRotation(hub, 'fleet', 'stuck', operator, { overwrite: true });
    await heartbeats();
    expect([host.tokens.get('fleet')?.send, await ahead()]).toEqual([1, undefined]);
  });

  it('the blocker names the host, and a deadline finishes the rotation without the old version', async () => {
    await loseEndOfRotation();
    await host.heartbeat(hub, { body: { listener: { address: '127.0.0.1:1', open: true } } });
    expect(await blockers()).toEqual(['web-1 host_ahead']);
    await setDeadline(hub, 'fleet', { untilMs: hub.clock.now(), exclude: ['web-1'] }, operator);
    await stepRotations(hub);
    await host.heartbeat(hub);
    expect(host.tokens.get('fleet')).toMatchObject({ epoch: 2, send: 2, accept: [{ version: 2 }] });
    expect([await probeHub(hub, OLD_TOKEN), await ahead()]).toEqual(['refused', undefined]);
  });
});

it('says that usage data is missing after a crash', async () => {
  await start();
  const hasGap = async () => (await showRotation(hub, 'fleet')).oldUses.hasGap;
  expect(await hasGap()).toBeUndefined();
  await hub.wall.advance(HOUR_MS);
  await hub.evidence.close();
  hub = await hub.restart();
  expect(await hasGap()).toBeUndefined();
  // Without `evidence.close`, a restart is a crash.
  hub = await hub.restart();
  expect(await hasGap()).toBe(true);
});

describe('a host that falsely claims to be ahead', () => {
  beforeEach(async () => {
    await host.heartbeat(hub, { body: { held: { fleet: { epoch: 99, revision: 1 } } } });
    expect(await codeOf(start())).toBe('hosts_ahead');
  });

  it('cannot delay a rotation after a leak', async () => {
    expect(await codeOf(start({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS }))).toBe('done');
  });

  it('is named in the audit record', async () => {
    await start({ overwrite: true });
    const records = await hub.db.selectFrom('audit').selectAll().where('action', '=', 'rotation.started').execute();
    expect(JSON.parse(records[0]?.details ?? '')).toMatchObject({ hostsAhead: 1, firstHostsAhead: ['web-1'] });
  });

  it('no longer counts once it is suspended', async () => {
    await suspendHost(hub, 'web-1', operator);
    expect(await codeOf(start())).toBe('done');
  });
});
