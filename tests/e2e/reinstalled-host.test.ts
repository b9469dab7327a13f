/** A host that returns with a different key gets no deliveries until an operator approves the fingerprint. */
import { cpSync, rmSync } from 'node:fs';
import { generateHostKey } from '@rollcall/core/seal';
import type { PendingPin } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import type { Child } from './harness/child.ts';
import { type Fleet, readHubRootFile } from './harness/fleet.ts';
import { bearerOf, createRawHost, joinRawHost, random, randomMaster } from './harness/raw-host.ts';
import { useFleet } from './harness/use-fleet.ts';

const master = randomMaster();
const fleet = useFleet({ master, hubFlags: ['--heartbeat', '200ms', '--first-use-min-age', '1ms'] });

describe('a reinstalled host that has the master key', () => {
  it('keeps its old pin and shows evidence until an operator approves the full fingerprint', async () => {
    await fleet().addHost('old-1', { existing: true });
    const first = startFromMaster(fleet(), 'old-1');
    const pinned = await pinOnFirstUse(fleet(), 'old-1');
    await first.kill('SIGTERM');
    cpSync(fleet().stateOf('old-1'), `${fleet().dir}/yesterday`, { recursive: true });
    rmSync(fleet().stateOf('old-1'), { recursive: true });

    // Reinstalled: the master comes back with the image, the host key does not.
    const second = startFromMaster(fleet(), 'old-1');
    await fleet().waitUntil('the change is pending', async () => (await fleet().host('old-1')).pending);
    const { fingerprint } = await fleet().agentStatus('old-1');
    expect(fingerprint).not.toBe(pinned);
    expect((await fleet().host('old-1')).pin).toEqual({
      fingerprint: pinned,
      trustSource: 'first-use',
      anchor: 'first-use',
      suite: 'x-wing',
    });
    const { pending } = await fleet().ask<{ pending: PendingPin[] }>('GET', '/v1/pins');
    expect(pending).toMatchObject([
      {
        host: 'old-1',
        pinned,
        new: fingerprint,
        evidence: { instancesAlternate: false, addressNow: '127.0.0.1', claims: { startup: 'fresh' } },
      },
    ]);
    // The pinned key was last seen before the new one appeared.
    const { evidence, firstSeenAt } = pending[0] as PendingPin;
    expect(Date.parse(evidence.pinnedKeyLastSeenAt ?? '')).toBeLessThan(Date.parse(firstSeenAt));
    await fleet().waitUntil('the agent reports the conflict', async () =>
      (await fleet().agentStatus('old-1')).problems.some(({ code }) => code === 'pin_contested'),
    );
    // Deliveries are still encrypted to the old key, so the agent has applied none.
    expect((await fleet().agentStatus('old-1')).held).toEqual({});

    const wrong = `${fingerprint.slice(0, -1)}${fingerprint.endsWith('0') ? '1' : '0'}`;
    const refused = await fleet().rollcall('pin', 'approve', 'old-1', '--fingerprint', wrong, '--yes', '--json');
    expect(refused.code).toBe(3);
    expect(refused.stderr).toContain('fingerprint_mistyped');
    expect((await fleet().host('old-1')).pin?.fingerprint).toBe(pinned);
    const short = await fleet().rollcall('pin', 'approve', 'old-1', '--fingerprint', fingerprint.slice(0, 16), '--yes');
    expect(short.code).toBe(2);

    const approved = await fleet().rollcall('pin', 'approve', 'old-1', '--fingerprint', fingerprint, '--yes', '--json');
    expect(approved.code).toBe(0);
    expect(approved.json()).toMatchObject({
      effect: 'pinned',
      incarnation: 2,
      pin: { fingerprint, trustSource: 'operator' },
    });
    await fleet().waitUntil('it has proven its new incarnation', async () => {
      const { incarnation, proven, pending: waits } = await fleet().host('old-1');
      return incarnation === 2 && proven['master'] !== undefined && !waits;
    });
    expect((await fleet().agentStatus('old-1')).held['master']).toBeDefined();

    // Only the current incarnation's keys work.
    const attacker = createRawHost(fleet(), 'old-1', readHubRootFile(fleet()).root);
    expect((await attacker.heartbeat({ bearer: bearerOf(master, 'old-1', 1) })).status).toBe(401);
    expect((await attacker.heartbeat({ bearer: bearerOf(master, 'old-1', 2), hostKey: null })).status).toBe(200);
    await second.kill('SIGTERM');

    // An agent on the old disk is rejected and reports it.
    rmSync(fleet().stateOf('old-1'), { recursive: true });
    cpSync(`${fleet().dir}/yesterday`, fleet().stateOf('old-1'), { recursive: true });
    const stale = fleet().startAgent('old-1');
    await fleet().waitUntil('the stale disk is refused', async () => {
      const { heartbeats } = await fleet().agentStatus('old-1');
      expect(heartbeats['ok']).toBeUndefined();
      return (heartbeats['unauthenticated'] ?? 0) > 0;
    });
    expect(await fleet().host('old-1')).toMatchObject({ incarnation: 2, pending: false, pin: { fingerprint } });
    await stale.kill('SIGTERM');
  });

  it('shows when its pinned key was last seen, even if that was the heartbeat that pinned it', async () => {
    await fleet().addHost('old-2', { existing: true });
    const host = createRawHost(fleet(), 'old-2', readHubRootFile(fleet()).root, bearerOf(master, 'old-2', 1));
    await host.heartbeat();
    await acceptFirstUse(fleet(), 'old-2');
    expect((await host.heartbeat()).json()['pin']).toMatchObject({ state: 'pinned' });
    await host.heartbeat({ hostKey: generateHostKey(random) });
    const { pending } = await fleet().ask<{ pending: PendingPin[] }>('GET', '/v1/pins');
    const { evidence, firstSeenAt } = pending.find(({ host: id }) => id === 'old-2') as PendingPin;
    // The pinned key has not been seen since the new one, so nothing suggests two machines.
    expect(evidence).toMatchObject({ addressBefore: '127.0.0.1', pinnedKeyStillPublishing: false });
    await host.heartbeat();
    const again = await fleet().ask<{ pending: PendingPin[] }>('GET', '/v1/pins');
    expect(again.pending.find(({ host: id }) => id === 'old-2')?.evidence.pinnedKeyStillPublishing).toBe(true);
    expect(Date.parse(evidence.pinnedKeyLastSeenAt ?? '')).toBeLessThanOrEqual(Date.parse(firstSeenAt));
  });
});

describe('the old disk', () => {
  it('of an evicted and rejoined host is rejected, while the current disk works', async () => {
    const agent = await fleet().joinAgent('web-1');
    await agent.kill('SIGTERM');
    cpSync(fleet().stateOf('web-1'), `${fleet().dir}/web-1-yesterday`, { recursive: true });

    const evicted = await fleet().rollcall('host', 'evict', 'web-1', '--yes', '--json');
    expect(evicted.json()).toMatchObject({ host: 'web-1', status: 'evicted' });
    const again = await fleet().rollcall('host', 'rejoin', 'web-1', '--json');
    const token = fleet().write('web-1.again', again.json<{ token: string }>().token);
    const today = fleet().startAgent('web-1', '--join', token);
    await fleet().waitUntil('it has proven its new incarnation', async () => {
      const { status, proven } = await fleet().host('web-1');
      return status === 'active' && proven['master'] !== undefined;
    });
    const { incarnation, pin } = await fleet().host('web-1');
    expect(incarnation).toBeGreaterThan(1);
    const counted = await fleet().agentStatus('web-1');
    expect(counted.heartbeats['ok']).toBeGreaterThan(0);
    await today.kill('SIGTERM');

    cpSync(fleet().stateOf('web-1'), `${fleet().dir}/web-1-today`, { recursive: true });
    await startOn(fleet(), 'web-1', 'web-1-yesterday', 'unauthenticated', 'ok');
    expect(await fleet().host('web-1')).toMatchObject({
      incarnation,
      pin: { fingerprint: pin?.fingerprint },
      pending: false,
    });
    await startOn(fleet(), 'web-1', 'web-1-today', 'ok', 'unauthenticated');
  });

  it('of a re-pinned host is rejected once the new incarnation is proven', async () => {
    const host = await joinRawHost(fleet(), 'cache-1');
    const yesterday = host.bearer();
    const former = host.hostKey;
    const next = generateHostKey(random);
    await host.heartbeat({ hostKey: next });
    const approved = await fleet().rollcall(
      ...['pin', 'approve', 'cache-1', '--fingerprint', next.public.fingerprint, '--yes', '--json'],
    );
    expect(approved.code).toBe(0);

    // Until then, the old bearer can fetch deliveries, which only the new key decrypts.
    const fetched = await host.heartbeat({ bearer: yesterday, hostKey: former });
    expect(fetched.status).toBe(200);
    expect(() => host.open(fetched, { hostKey: former, afresh: true })).toThrow(
      expect.objectContaining({ code: 'delivery_unknown_recipient' }),
    );
    host.hostKey = next;
    expect(host.take(fetched)).toBe(true);
    await host.settle();
    expect((await host.heartbeat({ bearer: yesterday, hostKey: former })).status).toBe(401);
    expect((await host.heartbeat()).status).toBe(200);
    expect((await fleet().host('cache-1')).pin?.fingerprint).toBe(next.public.fingerprint);
  });
});

describe('a published key that differs from the pin', () => {
  it('gets no deliveries until an operator approves it, and then replaces the old key', async () => {
    const host = await joinRawHost(fleet(), 'pinned-1');
    await removeOtherHosts(fleet(), 'pinned-1');
    const a = host.hostKey;
    const b = generateHostKey(random);
    const rotate = async (to: number) => {
      const started = await fleet().rollcall('rotation', 'start', 'master', '--json');
      expect(started.stderr).toBe('');
      return fleet().waitUntil(`version ${to} is due`, async () => {
        const answer = await host.heartbeat();
        if (answer.json<{ deliveries: unknown[] }>().deliveries.length === 0) return false;
        const [opened] = host.open(answer);
        if (opened?.kind === 'new' && opened.assignment.send === to) return answer;
        // The first delivery may only remove the version that the rotation destroyed.
        host.take(answer);
        return false;
      });
    };

    const first = await rotate(2);
    expect(host.open(first, { hostKey: a })).toMatchObject([{ kind: 'new', assignment: { send: 2 } }]);
    expect(() => host.open(first, { hostKey: b })).toThrow();
    host.take(first);
    await host.settle();

    // Publish key B with a valid bearer.
    const published = await host.heartbeat({ hostKey: b });
    expect(published.json()['pin']).toMatchObject({ state: 'pending' });
    const second = await rotate(3);
    expect(host.open(second, { hostKey: a })).toMatchObject([{ kind: 'new', assignment: { send: 3 } }]);
    expect(() => host.open(second, { hostKey: b })).toThrow(
      expect.objectContaining({ code: 'delivery_unknown_recipient' }),
    );
    host.take(second);
    await host.settle();

    const approved = await fleet().rollcall(
      ...['pin', 'approve', 'pinned-1', '--fingerprint', b.public.fingerprint, '--yes', '--json'],
    );
    expect(approved.json()).toMatchObject({ effect: 'pinned', incarnation: 2 });
    host.hostKey = b;
    host.take(await host.heartbeat());
    await host.settle();
    const third = await rotate(4);
    expect(host.open(third, { hostKey: b })).toMatchObject([{ kind: 'new', assignment: { send: 4 } }]);
    expect(() => host.open(third, { hostKey: a })).toThrow(
      expect.objectContaining({ code: 'delivery_unknown_recipient' }),
    );
  });
});

function startFromMaster(at: Fleet, id: string): Child {
  const file = at.write('fleet-master', master);
  return at.startAgent(
    id,
    ...[
      '--hub',
      `https://127.0.0.1:${at.port}`,
      '--host',
      id,
      '--hub-root-file',
      at.files.hubRoot,
      '--master-file',
      file,
    ],
  );
}

/** The fingerprint that was pinned. */
async function pinOnFirstUse(at: Fleet, id: string): Promise<string> {
  await acceptFirstUse(at, id);
  const pin = await at.waitUntil('it is pinned', async () => (await at.host(id)).pin ?? undefined);
  expect(pin.trustSource).toBe('first-use');
  return pin.fingerprint;
}

async function acceptFirstUse(at: Fleet, id: string): Promise<void> {
  interface Exposure {
    readonly exposed: number;
    readonly eligible: readonly { readonly id: string }[];
  }
  const { exposed } = await at.waitUntil('it is eligible', async () => {
    const seen = await at.ask<Exposure>('GET', '/v1/first-use');
    return seen.eligible.some((host) => host.id === id) && seen;
  });
  const on = await at.rollcall('pin', 'accept-first-use', 'on', '--until', '1h', '--exposed', String(exposed));
  expect(on.code).toBe(0);
}

/** Starts an agent on a disk copy, and waits for a heartbeat with `result`. None may end in `never`. */
async function startOn(at: Fleet, id: string, disk: string, result: string, never: string): Promise<void> {
  rmSync(at.stateOf(id), { recursive: true });
  cpSync(`${at.dir}/${disk}`, at.stateOf(id), { recursive: true });
  const agent = at.startAgent(id);
  await at.waitUntil(`a heartbeat of ${disk} ends in ${result}`, async () => {
    const { heartbeats } = await at.agentStatus(id);
    expect(heartbeats[never]).toBeUndefined();
    return (heartbeats[result] ?? 0) > 0;
  });
  await agent.kill('SIGTERM');
}

/** Makes the rotation wait only for this host. */
async function removeOtherHosts(at: Fleet, id: string): Promise<void> {
  for (const { id: other } of (await at.ask<{ hosts: { id: string }[] }>('GET', '/v1/hosts')).hosts) {
    if (other !== id) await at.ask('POST', `/v1/hosts/${other}/remove`);
  }
}
