/** What a rotation of a shared token knows about a participant. */
import type { Participant } from '@rollcall/core/rotation';
import { beforeEach, describe, expect, it } from 'vitest';
import { createHostKey, joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { approvePin } from '../../operations/pin-keys/decide-pin.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { findRotation } from '../rotation/rotations.ts';
import { observeParticipants } from './observe-participants.ts';

const COUNTER = 'AAAAAAAAAAAAAAAAAAAAAA';
let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: MINUTE_MS },
    ask: {
      replica: async (token) => {
        const texts = hub.secrets.accepts('fleet').map((version) => hub.secrets.read('fleet', version).value.reveal());
        return texts.some((text) => Buffer.from(text).toString() === token) ? 'accepted' : 'refused';
      },
      host: async () => 'refused',
    },
  });
  host = await joinNew(hub, 'a');
  await createSecret(hub, { name: 'fleet', usedBy: ['all'] }, operator);
  await host.heartbeat(hub);
});

const start = (auto: 'off' | 'all' = 'off') => rotateSecret(hub, { secret: 'fleet', auto });
const rotation = async () => (await findRotation(hub.db, hub.vault, 'fleet')) ?? null;
const seen = async () => {
  const participants: Participant[] = [];
  await observeParticipants(hub, hub.db, 'fleet', await rotation(), (participant) => participants.push(participant));
  return participants.find(({ id }) => id === host.id);
};

/** Sends the heartbeat of an agent whose listener follows its assignment. */
async function heartbeat(): Promise<void> {
  const { revision = 0, accept = [], refuse = [] } = host.tokens.get('fleet') ?? {};
  const found = {
    revision,
    accepts: accept.map(({ version }) => version),
    refuses: refuse.map(({ version }) => version),
  };
  const at = new Date(hub.wall.now()).toISOString();
  const uses = accept.map(({ version }) => ({ version, count: 0 }));
  await host.heartbeat(hub, {
    body: {
      listener: { address: '192.0.2.1:7444', open: true },
      tokens: [{ secret: 'fleet', counter: COUNTER, uses, samples: [] }],
      probes: [{ secret: 'fleet', ...found, randomRefused: true, at }],
    },
  });
}

async function jobs(): Promise<void> {
  do await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
}

describe('a host that reports no listener', () => {
  it('is marked as a former verifier only if it reported a listener during the rotation', async () => {
    await heartbeat();
    await hub.wall.advance(HOUR_MS);
    await start();
    await host.heartbeat(hub);
    expect(await seen()).toMatchObject({ verifies: false, hadListener: false });
    await heartbeat();
    expect(await seen()).toMatchObject({ verifies: true, hadListener: true });
    await host.heartbeat(hub);
    expect(await seen()).toMatchObject({ verifies: false, hadListener: true });
  });

  it('is unknown again in its next incarnation, until it reports again', async () => {
    await start();
    await heartbeat();
    const known = { verifies: true, hadListener: true, tokenFiles: [] };
    expect(await seen()).toMatchObject(known);
    await host.rejoin(hub);
    const unknown = { verifies: null, hadListener: false, tokenFiles: null };
    expect(await seen()).toMatchObject(unknown);
    await heartbeat();
    expect(await seen()).toMatchObject(known);
    // The same happens when an operator approves another key.
    const former = host.bearer();
    host.key = createHostKey();
    await host.heartbeat(hub);
    await approvePin(hub, 'a', host.key.public.fingerprint, operator);
    await host.heartbeat(hub, { bearer: former });
    expect(await seen()).toMatchObject(unknown);
  });

  it('prevents a rotation from disabling the old version automatically, but not manually', async () => {
    await start('all');
    for (let round = 0; round < 20; round += 1) {
      await hub.wall.advance(10_000);
      await heartbeat();
      await jobs();
    }
    expect((await rotation())?.phase).toBe('observe');
    await host.heartbeat(hub, { body: { instance: 'dGhpZWYtaW5zdGFuY2UtMQ' } });
    await jobs();
    expect((await rotation())?.phase).toBe('observe');
    await advanceRotation(hub, 'fleet', 'observe', operator);
    expect((await rotation())?.phase).toBe('disable');
  });
});
