/** Tests tick, persist and the loop together on a simulated machine with virtual time. */
import { SecretBytes } from '@rollcall/core/keys';
import { describe, expect, it } from 'vitest';
import {
  assignment,
  heartbeatKey,
  host,
  hubRoot,
  hubs,
  masters,
  seededRandom,
  spki,
  trustDomain,
} from '../fleet.fixture.ts';
import { FakeHub, formsOf } from '../hub/fake-hub.fixture.ts';
import { makeAuthority } from '../hub/tls-hub.fixture.ts';
import type { Given } from '../startup/start.ts';
import { runMachine, unreachable } from './virtual-machine.fixture.ts';

const root = makeAuthority().certificateDer;
const nothing: ReadonlyMap<string, Uint8Array> = new Map();

function joining(hub: FakeHub): Given {
  return { joining: hub.token };
}

const fleet: Given = {
  host,
  hubRoot: { trustDomain, root: hubRoot.public, spki: [spki], hubs },
  master: new SecretBytes('master', masters[1] as Uint8Array),
};

describe('a host', () => {
  it('joins with a token, applies the delivery, and proves it', async () => {
    const hub = new FakeHub(root);
    const { state } = await runMachine({ disk: nothing, hub, given: joining(hub), untilMs: 3_000, seed: 'join' });
    expect(hub.joinings).toBe(1);
    expect(hub.heartbeats.at(-1)).toMatchObject({
      held: { master: { epoch: 1, revision: 5 } },
      refused: [],
      startup: 'fresh',
    });
    expect(state?.durable).toMatchObject({ redeemed: [hub.token.digest], roots: [root] });
    expect(state?.durable).not.toHaveProperty('joining');
  });

  it('with a master key fetches the bundle, publishes its host key, and then runs without the master key', async () => {
    const hub = new FakeHub(root);
    const first = await runMachine({ disk: nothing, hub, given: fleet, untilMs: 3_000, seed: 'fleet' });
    expect(first.state?.durable).toMatchObject({ roots: [root], incarnation: 1 });
    expect(hub.heartbeats.at(-1)?.held).toEqual({ master: { epoch: 1, revision: 5 } });
    const heartbeats = hub.heartbeats.length;
    await runMachine({ disk: first.files.contents(), hub, given: {}, untilMs: 3_000, seed: 'fleet again' });
    expect(hub.heartbeats.length).toBeGreaterThan(heartbeats);
    expect(hub.heartbeats.at(-1)?.startup).toBe('restored');
    expect(hub.shown.size).toBe(1);
  });

  it('keeps and uses a valid identity when it is started with its spent token', async () => {
    const hub = new FakeHub(root);
    const first = await runMachine({ disk: nothing, hub, given: joining(hub), untilMs: 2_000, seed: 'first' });
    const again = await runMachine({
      disk: first.files.contents(),
      hub,
      given: joining(hub),
      untilMs: 2_000,
      seed: 'again',
    });
    expect(again.state?.warnings).toEqual(['join_token_used']);
    expect(hub.joinings).toBe(1);
    expect(hub.shown.size).toBe(1);
  });

  it('retries a join with the same key if the response is lost', async () => {
    for (const lost of [1, 2, 3]) {
      const hub = new FakeHub(root);
      const { state } = await runMachine({
        disk: nothing,
        hub,
        given: joining(hub),
        untilMs: 30_000,
        seed: `lost ${lost}`,
        network: (index, ask) => {
          const answer = ask();
          return index < lost ? unreachable() : answer;
        },
      });
      expect(hub.joinings).toBe(lost + 1);
      expect(hub.shown.size).toBe(1);
      expect(state?.durable.assignments.get('master')?.revision).toBe(5);
    }
  });

  it('falls back to its other version if the hub has lost the assigned one', async () => {
    const hub = new FakeHub(root);
    hub.wanted = assignment({ revision: 6, versions: [2, 1] });
    const first = await runMachine({ disk: nothing, hub, given: joining(hub), untilMs: 2_000, seed: 'first' });
    expect([...hub.provenBy]).toEqual([2]);
    hub.live = [1];
    const { heartbeats } = hub;
    const before = heartbeats.length;
    await runMachine({ disk: first.files.contents(), hub, given: {}, untilMs: 20_000, seed: 'restored hub' });
    expect(heartbeats.length).toBeGreaterThan(before + 20);
    expect([...hub.provenBy]).toEqual([2, 1]);
  });

  it('retries at most once a second, and recovers within the backoff cap', async () => {
    const hub = new FakeHub(root);
    const run = await runMachine({
      disk: nothing,
      hub,
      given: joining(hub),
      untilMs: 600_000,
      seed: 'down',
      network: (index, ask) => (index < 9 ? unreachable() : ask()),
    });
    const gaps = run.askedAtMs.slice(1, 9).map((atMs, index) => atMs - (run.askedAtMs[index] as number));
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(1_000);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(60_005);
    expect(hub.heartbeats.length).toBeGreaterThan(100);
  });

  it('keeps the old version while its disk is full, reports that, and recovers', async () => {
    const hub = new FakeHub(root);
    const first = await runMachine({ disk: nothing, hub, given: joining(hub), untilMs: 2_000, seed: 'first' });
    hub.wanted = assignment({ revision: 7, versions: [2, 1] });
    const before = hub.heartbeats.length;
    await runMachine({
      disk: first.files.contents(),
      hub,
      given: {},
      untilMs: 20_000,
      seed: 'full',
      prepare: (files) => {
        files.fault = (_index, operation) =>
          operation === 'write' && hub.heartbeats.length < before + 5 ? { code: 'ENOSPC' } : undefined;
      },
    });
    const during = hub.heartbeats.slice(before + 1, before + 5);
    for (const heartbeat of during)
      expect(heartbeat).toMatchObject({
        held: { master: { revision: 5 } },
        refused: [{ secret: 'master', reason: 'disk_full' }],
      });
    expect(hub.heartbeats.at(-1)).toMatchObject({ held: { master: { revision: 7 } }, refused: [] });
    expect([...hub.provenBy]).toEqual([1, 2]);
  });

  it('rejoins with a new key and immediately replaces its assignment', async () => {
    const hub = new FakeHub(root);
    const first = await runMachine({ disk: nothing, hub, given: joining(hub), untilMs: 2_000, seed: 'first' });
    const again = new FakeHub(root);
    again.wanted = assignment({ revision: 9, versions: [2] });
    again.live = [2]; // the previous incarnation's keys are revoked
    const { state } = await runMachine({
      disk: first.files.contents(),
      hub: again,
      given: joining(again),
      untilMs: 4_000,
      seed: 'again',
    });
    expect(again.joinings).toBe(1);
    expect([...again.shown]).toEqual([state?.durable.hostKeys[0]?.public.fingerprint]);
    expect(again.shown).not.toContain(hub.pin?.fingerprint);
    expect(again.heartbeats[0]?.held).toEqual({ master: { epoch: 1, revision: 9 } });
    expect(state?.durable.redeemed).toEqual([hub.token.digest, again.token.digest]);
    expect(state?.durable).not.toHaveProperty('joining');
  });

  it('ignores responses that are replayed in any order after a restart', async () => {
    const hub = new FakeHub(root);
    const recorded: ReturnType<FakeHub['handle']>[] = [];
    let { files } = await runMachine({ disk: nothing, hub, given: joining(hub), untilMs: 2_000, seed: 'record' });
    for (const revision of [6, 7, 8]) {
      hub.wanted = assignment({ revision, versions: revision % 2 === 0 ? [2, 1] : [1, 2] });
      const run = await runMachine({
        disk: files.contents(),
        hub,
        given: {},
        untilMs: 2_000,
        seed: `record ${revision}`,
        network: (_index, ask) => {
          const answer = ask();
          recorded.push(answer);
          return answer;
        },
      });
      files = run.files;
    }
    const order = seededRandom('replay');
    const replayed = await runMachine({
      disk: files.contents(),
      hub,
      given: {},
      untilMs: 60_000,
      seed: 'replay',
      network: () => recorded[(order(1)[0] as number) % recorded.length] as ReturnType<FakeHub['handle']>,
    });
    expect(replayed.askedAtMs.length).toBeGreaterThan(50);
    expect(replayed.state?.durable.assignments.get('master')).toMatchObject({ revision: 8, send: 2 });
    expect(replayed.lines.join()).toContain('delivery_replayed');
  });

  it('keeps its identity after a power loss at any file operation', async () => {
    let cuts = 0;
    for (; ; cuts += 1) {
      const hub = new FakeHub(root);
      hub.wanted = assignment({ revision: 6, versions: [2, 1] });
      let isCut = false;
      const cut = await runMachine({
        disk: nothing,
        hub,
        given: joining(hub),
        untilMs: 3_000,
        seed: 'cut',
        // The machine is off from this operation on.
        prepare: (files) => {
          files.fault = (index) => {
            isCut = index >= cuts;
            return isCut ? 'power_cut' : undefined;
          };
        },
        network: (_index, ask) => (isCut ? unreachable() : ask()),
      });
      if (!isCut) break;
      const { pin } = hub;
      for (const disk of cut.files.disksAfterPowerCut()) {
        hub.pin = pin;
        const back = await runMachine({ disk, hub, given: joining(hub), untilMs: 5_000, seed: `back ${cuts}` });
        expect(back.error).toBeUndefined();
        // Once the hub has seen a key, the host must keep it, because the hub would reject any other.
        if (pin !== undefined) expect(back.state?.durable.hostKeys[0]?.public.fingerprint).toBe(pin.fingerprint);
        expect(hub.heartbeats.at(-1)?.held).toEqual({ master: { epoch: 1, revision: 6 } });
      }
    }
    expect(cuts).toBeGreaterThan(15);
  });

  it('puts no secret in a log line or a request body', async () => {
    const hub = new FakeHub(root);
    hub.wanted = assignment({ revision: 6, versions: [2, 1] });
    const run = await runMachine({
      disk: nothing,
      hub,
      given: joining(hub),
      untilMs: 3_000,
      seed: 'quiet',
      network: (index, ask) => (index === 2 ? unreachable() : ask()),
    });
    const secrets = [
      heartbeatKey(1),
      heartbeatKey(2),
      hub.token.token.secret.reveal(),
      ...(run.state?.durable.hostKeys.map((pair) => pair.private.reveal()) ?? []),
    ];
    const output = [...run.lines, ...hub.bodies].join('\n');
    for (const secret of secrets) {
      for (const form of formsOf(secret)) expect(output).not.toContain(form);
    }
    expect(output).not.toMatch(/rc[a-z]_/);
    expect(output).toContain('the agent applied a delivery');
  });
});
