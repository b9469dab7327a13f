/** `rollcall disable shared-token` ends only once evidence shows that no host needs shared tokens. */

import type { IncomingMessage } from 'node:http';
import { RollcallError } from '@rollcall/core/errors';
import { beforeEach, describe, expect, it } from 'vitest';
import { authenticate } from '../../access/authentication/authenticate.ts';
import { addExisting, joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { recordUses } from '../../secrets/evidence/record-uses.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { decideAuthMethodRule } from '../manage-access/decide-auth-method.ts';
import { listAuthMethodRows } from '../manage-access/show-auth-methods.ts';
import { removeHost } from '../manage-hosts/end-host.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { excludeRotation, pauseRotation, resumeRotation, setDeadline } from './change-rotation.ts';
import { observeRotations } from './observe-rotations.ts';
import { importToken, OLD_TOKEN, rotateSecret } from './rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from './rotation.ts';
import { listRotationsWithResults, showRotation } from './show-rotation.ts';

const AUTH_METHOD = 'auth-method:shared-token';
let hub: TestHub;
let old: TestHost;
/** How the listener of this hub answers probes. */
const asked: string[] = [];
let answers: (token: string, as: string) => Promise<'accepted' | 'refused'>;
beforeEach(async () => {
  asked.length = 0;
  answers = async (token, as) => {
    const code = await codeOf(authenticate(hub, sharedTokenRequest(token), as === 'probe' ? 'probe' : 'request'));
    return code === 'done' ? 'accepted' : 'refused';
  };
  hub = await createTestHub({
    ask: {
      replica: (token, as = 'probe') => {
        asked.push(as);
        return answers(token, as);
      },
      host: async () => 'refused',
    },
  });
  await importToken(hub, ['caller:old']);
  await joinNew(hub, 'web-1');
  old = await addExisting(hub, 'web-2');
});

function sharedTokenRequest(token: string, host?: string): IncomingMessage {
  return requestWith(['X-Node-Token', token, ...(host === undefined ? [] : ['X-Rollcall-Host', host])]);
}

/** Sends a request with only the shared token. Returns `done` or the error code. */
async function useSharedToken(host?: string): Promise<string> {
  const request = sharedTokenRequest(OLD_TOKEN, host);
  return codeOf(authenticate(hub, request).then((sender) => recordUses(hub, sender, request, '/v1/heartbeat')));
}

const start = (more: object = {}) => rotateSecret(hub, { secret: AUTH_METHOD, ...more });
const step = async () => {
  const { signal } = new AbortController();
  // Like the jobs of the hub. The result of a probe counts in the next step.
  for (let round = 0; round < 3; round += 1) {
    while (await stepRotations(hub));
    await observeRotations(hub, signal);
  }
  while (await stepRotations(hub));
};
const status = () => showRotation(hub, AUTH_METHOD);
const phase = async () => (await status()).rotation.phase;
const blockers = async () => (await status()).blockers.map(({ who, code }) => `${who} ${code}`);
const advance = () => codeOf(advanceRotation(hub, AUTH_METHOD, undefined, operator));
async function joinAgain(): Promise<void> {
  await old.rejoin(hub);
  await old.heartbeat(hub);
}
async function toObserve(): Promise<void> {
  await start();
  await joinAgain();
  await advance();
  await advance();
}
async function waitQuietWindow(): Promise<void> {
  await hub.wall.advance(DAY_MS);
}

describe('disabling shared tokens', () => {
  it('finishes only once every host uses a host token, no shared token was used for the quiet window, and the hub rejects it', async () => {
    await useSharedToken('web-2');
    await start();
    expect(await advance()).toBe('done');
    expect([await phase(), await blockers()]).toEqual(['switch', ['web-2 host_token_unused']]);
    expect(await advance()).toBe('phase_blocked');
    await joinAgain();
    expect(await advance()).toBe('done');
    expect([await phase(), await blockers()]).toEqual(['observe', ['web-2 shared_token_used']]);
    await hub.wall.advance(DAY_MS - HOUR_MS);
    expect(await advance()).toBe('phase_blocked');
    expect(await useSharedToken()).toBe('done');
    await hub.wall.advance(HOUR_MS);
    expect(await blockers()).toEqual(['192.0.2.9 shared_token_used']);
    expect((await status()).oldUses).toMatchObject({
      count: 2,
      sources: [{ host: null, address: '192.0.2.9', userAgent: 'cron/1', route: '/v1/heartbeat' }, { host: 'web-2' }],
    });
    await waitQuietWindow();
    expect(await advance()).toBe('done');
    expect([await phase(), await useSharedToken(), await useSharedToken('web-2')]).toEqual([
      'disable',
      'unauthenticated',
      'unauthenticated',
    ]);
    await step();
    expect([await phase(), asked]).toEqual(['done', ['caller', 'probe']]);
    expect((await listAuthMethodRows(hub)).authMethods[0]).toMatchObject({ accepted: false, decidedFor: 'fleet' });
    expect(await listRotationsWithResults(hub)).toMatchObject([{ verified: true }]);
    expect(await codeOf(old.heartbeat(hub))).toBe('done');
    expect((await auditOf(hub)).filter((line) => line.startsWith('rotation.'))).toHaveLength(5);
  });

  it('probes with a readable token if another token is damaged', async () => {
    await createSecret(hub, { name: 'broken', usedBy: ['caller:old'] }, operator);
    await toObserve();
    await waitQuietWindow();
    await advance();
    hub.tamper("update secrets set created_at = created_at + 1 where name = 'broken'");
    const restarted = await hub.restart();
    expect(restarted.secrets.unreadable()).toEqual(['broken']);
    hub = restarted;
    await step();
    expect([await phase(), asked]).toEqual(['done', ['caller', 'probe']]);
  });

  it('ends only if the hub rejects the token and accepts the control', async () => {
    await toObserve();
    await waitQuietWindow();
    await advance();
    answers = async () => 'accepted';
    await step();
    expect([await phase(), await blockers()]).toEqual(['disable', ['replica:local shared_token_accepted']]);
    answers = async () => 'refused';
    await step();
    expect([await phase(), await blockers()]).toEqual(['disable', ['replica:local hub_probe_failed']]);
    answers = async () => Promise.reject(new RollcallError('hub_unreachable'));
    await step();
    expect(await phase()).toBe('disable');
    answers = async (_token, as) => (as === 'probe' ? 'accepted' : 'refused');
    await step();
    expect(await phase()).toBe('done');
  });

  it('advances automatically with `auto`, but starts the disable phase only with `auto: all`', async () => {
    await start({ auto: 'to_disable' });
    await joinAgain();
    await step();
    expect(await phase()).toBe('observe');
    await waitQuietWindow();
    await step();
    expect(await phase()).toBe('observe');
    await rollBackRotation(hub, AUTH_METHOD, 'again', operator);
    await step();
    await start({ auto: 'all' });
    await waitQuietWindow();
    await step();
    expect([await phase(), await useSharedToken()]).toEqual(['done', 'unauthenticated']);
  });

  it('cannot start twice, but can start again after the auth method was allowed again', async () => {
    await toObserve();
    expect(await codeOf(start())).toBe('rotation_running');
    await waitQuietWindow();
    await advance();
    await step();
    expect(await codeOf(start())).toBe('auth_method_disabled');
    await decideAuthMethodRule(hub, 'shared-token', { isAccepted: true, reason: 'a printer came back' }, operator);
    expect(await useSharedToken()).toBe('done');
    expect(await start()).toMatchObject({ from: 2, to: 3, phase: 'accept' });
  });
});

describe('while it runs', () => {
  it('an excluded host does not block it, and is locked out at the end', async () => {
    await start();
    await advance();
    expect(await codeOf(excludeRotation(hub, AUTH_METHOD, { exclude: ['unknown-host'], reason: 'x' }, operator))).toBe(
      'exclude_unknown',
    );
    const { total } = (await showRotation(hub, AUTH_METHOD)).progress;
    await excludeRotation(hub, AUTH_METHOD, { exclude: ['web-2'], reason: 'it is in storage' }, operator);
    expect((await showRotation(hub, AUTH_METHOD)).progress.total).toBe(total - 1);
    await advance();
    await waitQuietWindow();
    await useSharedToken('web-2');
    expect(await advance()).toBe('done');
    await step();
    expect([await phase(), (await status()).rotation.excluded, await useSharedToken('web-2')]).toEqual([
      'done',
      ['web-2'],
      'unauthenticated',
    ]);
  });

  it('an excluded host that was removed and added again blocks it', async () => {
    await start();
    await advance();
    await excludeRotation(hub, AUTH_METHOD, { exclude: ['web-2'], reason: 'it is in storage' }, operator);
    expect(await blockers()).toEqual([]);
    await removeHost(hub, 'web-2', operator);
    await addExisting(hub, 'web-2');
    expect([(await status()).rotation.excluded, await blockers()]).toEqual([[], ['web-2 host_token_unused']]);
  });

  it('a host with its own rule does not block it, and can still use the shared token', async () => {
    const excepted = { isAccepted: true, reason: 'replaced on Monday', host: 'web-2' };
    await decideAuthMethodRule(hub, 'shared-token', excepted, operator);
    await start();
    await advance();
    await advance();
    await waitQuietWindow();
    await useSharedToken('web-2');
    expect(await advance()).toBe('done');
    await step();
    expect([await phase(), await useSharedToken('web-2'), await useSharedToken()]).toEqual([
      'done',
      'done',
      'unauthenticated',
    ]);
  });

  it('it does not advance while paused, and a host without a stronger method blocks it', async () => {
    await start();
    await pauseRotation(hub, AUTH_METHOD, 'lunch', operator);
    expect(await advance()).toBe('rotation_paused');
    await resumeRotation(hub, AUTH_METHOD, operator);
    const refused = { isAccepted: false, reason: 'x', host: 'web-2' };
    await decideAuthMethodRule(hub, 'mtls', refused, operator);
    await decideAuthMethodRule(hub, 'host-token', refused, operator);
    expect(await blockers()).toEqual(['web-2 host_token_denied']);
  });

  it('it can be rolled back before the disable phase, but not after', async () => {
    await toObserve();
    await rollBackRotation(hub, AUTH_METHOD, 'a printer needs it', operator);
    await step();
    expect([await phase(), await useSharedToken()]).toEqual(['rolled_back', 'done']);
    expect((await listAuthMethodRows(hub)).authMethods[0]).toMatchObject({ accepted: true, decidedFor: 'default' });
    await start();
    await advance();
    await advance();
    await waitQuietWindow();
    await advance();
    expect(await codeOf(rollBackRotation(hub, AUTH_METHOD, 'late', operator))).toBe('no_rollback');
    expect(await codeOf(retireRotation(hub, AUTH_METHOD, { now: true, exclude: [] }, operator))).toBe('not_retired');
  });

  it('after a leak, it locks out hosts that still use shared tokens at the deadline', async () => {
    expect(await codeOf(start({ reason: 'leak' }))).toBe('deadline_missing');
    await start({ reason: 'leak', deadlineMs: hub.wall.now() + HOUR_MS });
    await step();
    expect([await phase(), await useSharedToken('web-2')]).toEqual(['switch', 'done']);
    await hub.wall.advance(HOUR_MS);
    await step();
    expect([await phase(), await useSharedToken('web-2')]).toEqual(['done', 'unauthenticated']);
  });

  it('it accepts an earlier deadline only if the hosts that would be locked out are excluded', async () => {
    await start();
    const untilMs = hub.wall.now() + HOUR_MS;
    expect(await codeOf(setDeadline(hub, AUTH_METHOD, { untilMs, exclude: [] }, operator))).toBe('would_strand');
    await setDeadline(hub, AUTH_METHOD, { untilMs, exclude: ['web-2'] }, operator);
    await hub.wall.advance(HOUR_MS);
    await step();
    expect([await phase(), await useSharedToken()]).toEqual(['done', 'unauthenticated']);
  });
});

describe('after a restart', () => {
  it('the recorded uses remain after a clean shutdown, and recording starts again after a crash', async () => {
    await toObserve();
    await useSharedToken();
    await waitQuietWindow();
    expect(await blockers()).toEqual([]);
    await hub.evidence.close();
    hub = await hub.restart();
    expect(await blockers()).toEqual([]);
    hub = await hub.restart();
    expect(await blockers()).toEqual(['replica:local quiet_window']);
    await waitQuietWindow();
    expect(await blockers()).toEqual([]);
  });

  it('the rotation continues in the same phase, and repeats nothing', async () => {
    await start();
    await joinAgain();
    for (const wanted of ['accept', 'switch', 'observe', 'disable']) {
      await hub.evidence.close();
      hub = await hub.restart();
      expect(await phase()).toBe(wanted);
      if (wanted === 'observe') await waitQuietWindow();
      if (wanted === 'disable') await step();
      else expect(await advance()).toBe('done');
    }
    expect(await phase()).toBe('done');
    expect((await auditOf(hub)).filter((line) => line.startsWith('rotation.advanced'))).toHaveLength(4);
  });
});
