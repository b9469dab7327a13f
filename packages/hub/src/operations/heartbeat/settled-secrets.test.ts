/** Plays each story on two hubs. One may skip settled secrets, and both must answer and record the same. */
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { tokenFileDigest } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { isDrop, type MasterValue } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import { expect, it, vi } from 'vitest';
import { recordClaimedVersion } from '../../fleet/liveness/used-versions.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { REPLICA } from '../../secrets/evidence/evidence-rows.ts';
import { emptyReport } from '../../secrets/evidence/host-reports.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { changeParticipants, createSecret } from '../manage-secrets/create-secret.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, probeHost, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { CACHED, type ReceivedBody } from './report-cache.ts';

interface Stage {
  readonly hub: TestHub;
  readonly host: TestHost;
  /** Sends heartbeats; by default, enough to settle. */
  readonly beat: (times?: number) => Promise<void>;
}

function reportOf(host: TestHost): Partial<HeartbeatBody> {
  const master = host.assignment?.accept.find(({ version }) => version === host.assignment?.send)?.value as MasterValue;
  const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
  const held = [...host.tokens.values()].filter((assignment) => !isDrop(assignment));
  const proofs = held.map(({ secret, send, revision }) => {
    const digest = encodeHex(tokenFileDigest(key, secret, utf8(host.tokenText(secret))));
    return { secret, version: send, revision, digest };
  });
  const services = held.map(({ secret, revision, accept, refuse = [] }) => {
    const accepts = accept.map(({ version }) => version);
    const refuses = refuse.map(({ version }) => version);
    const probe = { secret, revision, accepts, refuses, randomRefused: true, at: '2020-01-01T00:00:00Z' };
    const uses = [...accepts, ...refuses].map((version) => ({ version, count: 0 }));
    return { name: secret, secret, probe, usage: { secret, counter: 'A'.repeat(22), uses, samples: [] } };
  });
  return {
    proofs,
    tokenFiles: proofs.map((proof) => ({ ...proof, name: proof.secret, state: 'reloaded' })),
    listener: { address: '127.0.0.1:1', open: true },
    tokens: services.map(({ usage }) => usage),
    services,
  };
}

/** Leaves out what is random. */
function recordsOf(hub: TestHub): object {
  const { assignments, usedVersions, lastSeenAt, presentedOld } = hub.registry.get('a') ?? expect.unreachable();
  return structuredClone({
    assignments: assignments.map(({ wanted, sentOther, delivery }) => [wanted, sentOther, delivery?.sealedAt]),
    host: [usedVersions, lastSeenAt, presentedOld],
    report: hub.reports.last('a'),
    evidence: ['a', 'a/fleet', REPLICA].map((verifier) => ({
      ...hub.evidence.of(verifier, 'fleet', 1),
      recorder: null,
    })),
    uses: [...hub.counts.read('secret_uses')],
    phase: hub.secrets.rotation('fleet')?.phase,
  });
}

async function play(story: (stage: Stage) => Promise<void>, maySkip: boolean) {
  const hub: TestHub = await createTestHub({
    settings: { quietWindowMs: MINUTE_MS, heartbeatMs: 10_000 },
    ask: { replica: (token) => probeHub(hub, token), host: ({ host: id }, token) => probeHost([host], id, token) },
  });
  const host = await joinNew(hub, 'a', '127.0.0.1:1');
  host.scan = undefined;
  await importToken(hub);
  await createSecret(hub, { name: 'other', usedBy: ['all'] }, operator);
  const steps = [vi.spyOn(hub.secrets, 'versions'), vi.spyOn(hub.secrets, 'isIssued'), vi.spyOn(hub.reports, 'write')];
  const [trace, skipped]: [object[], boolean[]] = [[], []];
  let cached = { text: '', settled: undefined };
  const beat = async (times = 5): Promise<void> => {
    for (let count = 0; count < times; count += 1) {
      await hub.wall.advance(100);
      const report = reportOf(host);
      const text = JSON.stringify([report, host.scan, host.assignment?.revision]);
      const body: Partial<ReceivedBody> = maySkip && text === cached.text ? { ...report, [CACHED]: cached } : report;
      if (text !== cached.text) cached = { text, settled: undefined };
      for (const step of steps) step.mockClear();
      const answer = await host.heartbeat(hub, { tokens: [], body });
      skipped.push(steps.every((step) => step.mock.calls.length === 0));
      const deliveries = answer.deliveries.map(({ secret, revision }) => [secret, revision]);
      trace.push({ ...answer, deliveries, pin: answer.pin.state, statements: [], nextHeartbeatMs: 0 }, recordsOf(hub));
    }
  };
  try {
    await beat();
    expect(skipped.at(-1)).toBe(maySkip);
    await story({ hub, host, beat });
    await beat();
    return { trace, skipped };
  } finally {
    await hub.close();
  }
}

async function rotateUntil({ hub, beat }: Stage, phase: string): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable' });
  for (let round = 0; round < 40 && hub.secrets.rotation('fleet')?.phase !== phase; round += 1) {
    await hub.wall.advance(10_000);
    await beat(4);
    await observeRotations(hub, new AbortController().signal);
    await stepRotations(hub);
    const { rotation, verdict } = await showRotation(hub, 'fleet');
    if (phase === 'done' && rotation.phase === 'observe' && verdict === 'proven')
      await advanceRotation(hub, rotation.id, 'observe', operator);
  }
  expect(hub.secrets.rotation('fleet')?.phase).toBe(phase);
  await beat();
}

const stories: Record<string, (stage: Stage) => Promise<void>> = {
  'a rotation, and a later use of its old version': async (stage) => {
    const { hub, beat } = stage;
    await rotateUntil(stage, 'done');
    recordClaimedVersion(hub, 'a', { secret: 'fleet', version: 1 }, { address: '192.0.2.7', isTokenOnly: true });
    await beat();
    await hub.wall.advance(limits.reversionQuietMs);
  },
  'a deadline that passes without a write': async ({ hub, beat }) => {
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
    await beat();
    await hub.wall.advance(HOUR_MS - 1_200);
    await beat(10);
    expect(hub.secrets.accepts('fleet')).toEqual([2]);
    await stepRotations(hub);
  },
  'a new master key, a new secret and a withdrawn one': async ({ hub, beat }) => {
    await rotateSecret(hub);
    await beat();
    await createSecret(hub, { name: 'third', usedBy: ['all'] }, operator);
    await beat();
    await changeParticipants(hub, 'other', { remove: ['all'] }, operator);
  },
  'a request for a scan, and the expiry of a cached delivery': async ({ hub, beat }) => {
    hub.scans.ask('other', hub.clock.now());
    await beat();
    await hub.wall.advance(limits.resealMs);
  },
  'a replay, and what other replicas have recorded': async ({ hub, host, beat }) => {
    host.seq -= 1;
    await beat();
    await hub.reports.write('a', 1, emptyReport);
    await beat();
    const assignment = hub.registry.get('a')?.assignments[1] ?? expect.unreachable();
    assignment.sentOther = { version: 2, monotonicMs: hub.clock.monotonic(), isLast: true };
  },
  'a full disk': async ({ hub, beat }) => {
    await hub.reports.write('a', 1, emptyReport);
    const full = Object.assign(new Error('disk full'), { code: 'SQLITE_FULL' });
    vi.mocked(hub.reports.write).mockRejectedValueOnce(full).mockRejectedValueOnce(full);
    await beat();
  },
  'a damaged secret': async ({ hub, beat }) => {
    await hub.wall.advance(limits.resealMs);
    await beat();
    hub.tamper("update secrets set weak = 1 where name = 'other'");
    await hub.secrets.reload();
    await beat();
    await hub.wall.advance(limits.cachedAcceptanceMs);
    await beat();
    hub.tamper("update secrets set weak = 0 where name = 'other'");
    await catchUp(hub);
  },
};

it.each(Object.entries(stories))('skipping settled secrets changes nothing across %s', async (_, story) => {
  const short = await play(story, true);
  const full = await play(story, false);
  expect(short.trace).toEqual(full.trace);
  expect([short.skipped.at(-1), full.skipped.includes(true)]).toEqual([true, false]);
});

it('secrets stay settled in the observe phase, and across a reload that finds no change', async () => {
  const { skipped } = await play(async (stage) => {
    await rotateUntil(stage, 'observe');
    await stage.hub.secrets.reload();
  }, true);
  expect(skipped.slice(-5)).not.toContain(false);
});
