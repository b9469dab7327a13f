/** Concurrent requests: the second one sees the result of the first, and memory matches the database afterward. */
import { beforeEach, describe, expect, it } from 'vitest';
import { findPin } from '../../fleet/pins/host-keys.ts';
import {
  attackerBearer,
  createHostKey,
  createTestHost,
  heartbeatBody,
  joinNew,
  requestWith,
  type TestHost,
} from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { receiveHeartbeat } from '../heartbeat/heartbeat.ts';
import { addHost, rejoinHost } from '../join/add-host.ts';
import { joinHost } from '../join/join-host.ts';
import { approvePin } from '../pin-keys/decide-pin.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { evictHost, removeHost } from './end-host.ts';
import { suspendHost } from './suspend-host.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

/** Yields to the microtask queue `count` times. */
async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) await Promise.resolve();
}

describe('a host that loses access while the hub reads its row', () => {
  it.each<[string, (id: string) => Promise<unknown>]>([
    ['removed', (id) => removeHost(hub, id, operator)],
    ['evicted', (id) => evictHost(hub, id, false, operator)],
    ['suspended', (id) => suspendHost(hub, id, operator)],
  ])('is rejected from then on: %s', async (_how, end) => {
    for (let lead = 0; lead < 60; lead += 1) {
      const id = `late-${lead}`;
      const ending = await joinNew(hub, id);
      const reading = [hub.registry.reload(id)];
      await turns(lead);
      const ended = end(id);
      await turns(lead % 7);
      reading.push(hub.registry.reload(id));
      await Promise.all([...reading, ended]);
      expect(hub.registry.get(id)?.status, `lead ${lead}`).not.toBe('active');
      expect(await codeOf(ending.heartbeat(hub)), `lead ${lead}`).toBe('unauthenticated');
    }
  });
});

describe('a heartbeat whose body arrives late', () => {
  /** The hub verifies the headers. Then `between` happens, and then the body arrives. */
  async function heartbeatAround(bearer: string, between: () => Promise<unknown>): Promise<string> {
    const rawHeaders = ['Authorization', `Bearer ${bearer}`, 'X-Rollcall-Host', 'agent-7'];
    return receiveHeartbeat(hub, requestWith(rawHeaders, '203.0.113.9'), async () => {
      await between();
      host.seq += 1;
      return { ...heartbeatBody(hub), instance: host.instance, seq: host.seq };
    });
  }

  it('is accepted if nothing has changed', async () => {
    expect(await codeOf(heartbeatAround(host.bearer(), async () => undefined))).toBe('done');
    expect(hub.registry.get('agent-7')?.address).toBe('203.0.113.9');
  });

  it.each<[string, (of: TestHub, at: TestHost) => Promise<unknown>]>([
    ['was suspended', (of) => suspendHost(of, 'agent-7', operator)],
    ['was evicted', (of) => evictHost(of, 'agent-7', false, operator)],
    ['was removed', (of) => removeHost(of, 'agent-7', operator)],
    [
      'was removed and added again',
      async (of) => {
        await removeHost(of, 'agent-7', operator);
        await addHost(of, { host: 'agent-7', existing: true }, operator);
      },
    ],
    [
      'has rejoined',
      async (of) => {
        const { token = '' } = await rejoinHost(of, 'agent-7', undefined, operator);
        await createTestHost('agent-7').join(of, token);
      },
    ],
    [
      'used a version that was retired',
      async (of, at) => {
        await rotateSecret(of);
        while (await stepRotations(of));
        await at.heartbeat(of);
        await at.heartbeat(of);
        await retireRotation(of, 'master', { now: true, exclude: [] }, operator);
      },
    ],
  ])('is rejected if the host %s in the meantime', async (_what, end) => {
    expect(await codeOf(heartbeatAround(host.bearer(), () => end(hub, host)))).toBe('unauthenticated');
    expect(hub.registry.get('agent-7')?.address).not.toBe('203.0.113.9');
  });
});

describe('a join token', () => {
  it('that two hosts with different keys send at the same time is valid for only one of them', async () => {
    const { token = '' } = await addHost(hub, { host: 'agent-8' }, operator);
    const both = [createTestHost('agent-8'), createTestHost('agent-8')];
    const codes = await Promise.all(both.map((one) => codeOf(one.join(hub, token))));
    expect([...codes].sort()).toEqual(['done', 'unauthenticated']);
    const winner = both[codes.indexOf('done')];
    expect((await findPin(hub.db, hub.vault, 'agent-8'))?.fingerprint).toBe(winner?.key.public.fingerprint);
    expect(hub.registry.get('agent-8')?.incarnation).toBe(1);
  });

  it('that one host sends several times at once lets it join once, and each request succeeds', async () => {
    const { token = '' } = await addHost(hub, { host: 'agent-8' }, operator);
    const one = createTestHost('agent-8');
    const body = one.joinBody(token);
    const answers = await Promise.all([1, 2, 3, 4].map(() => joinHost(hub, body, '192.0.2.1')));
    expect(answers.map(({ deliveries }) => deliveries.length)).toEqual([1, 1, 1, 1]);
    expect(hub.registry.get('agent-8')).toMatchObject({ incarnation: 1, assignments: [{ wanted: { revision: 2 } }] });
  });

  it('that is used while the host is evicted gives no access', async () => {
    for (let lead = 0; lead < 40; lead += 4) {
      const id = `agent-8-${lead}`;
      const { token = '' } = await addHost(hub, { host: id }, operator);
      const one = createTestHost(id);
      const joining = codeOf(one.join(hub, token));
      await turns(lead);
      await Promise.all([joining, evictHost(hub, id, false, operator)]);
      expect(hub.registry.get(id)?.status).toBe('evicted');
      expect(await findPin(hub.db, hub.vault, id)).toBeUndefined();
      if (one.assignment !== undefined) expect(await codeOf(one.heartbeat(hub))).toBe('unauthenticated');
      expect(await codeOf(createTestHost(id).join(hub, token))).toBe('unauthenticated');
    }
  });
});

describe('two new keys', () => {
  it('published at the same time both wait for approval, and the pinned key stays', async () => {
    const keys = [createHostKey(), createHostKey()];
    await Promise.all(keys.map((key) => host.heartbeat(hub, { key })));
    expect(await findPin(hub.db, hub.vault, 'agent-7')).toMatchObject({ fingerprint: host.key.public.fingerprint });
  });

  it('where one is approved while the other is published result in the approved key being pinned', async () => {
    for (let lead = 0; lead < 40; lead += 4) {
      const id = `agent-9-${lead}`;
      const one = await joinNew(hub, id);
      const right = createHostKey();
      const junk = createHostKey();
      const former = one.bearer();
      await one.heartbeat(hub, { key: right });
      const approving = approvePin(hub, id, right.public.fingerprint, operator);
      await turns(lead);
      await Promise.all([approving, codeOf(one.heartbeat(hub, { bearer: former, key: junk, lost: true }))]);
      expect((await findPin(hub.db, hub.vault, id))?.fingerprint).toBe(right.public.fingerprint);
      expect(hub.registry.get(id)).toMatchObject({ incarnation: 2, pinFingerprint: right.public.fingerprint });
      // The delivery has the keys of the new incarnation, and the host is accepted with them.
      one.key = right;
      await one.heartbeat(hub, { bearer: former });
      expect(one.bearer()).toBe(attackerBearer(hub, id, 2, 1));
    }
  });
});
