import { encodeBase64url, encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { tokenFileDigest } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { isDrop, type MasterValue } from '@rollcall/core/seal';
import type { HeartbeatAnswer, HeartbeatBody } from '@rollcall/protocol';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { authenticate } from '../../access/authentication/authenticate.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { checkOldAgents } from '../../legacy/old-agents.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { addMembers, toStoredParticipant } from '../../secrets/assignments/participants.ts';
import { createVersion, writeSecret, writeVersion } from '../../secrets/versions/secrets.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { setIssuer } from '../issued-login/set-issuer.ts';
import { changeParticipants, createSecret } from '../manage-secrets/create-secret.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { admitBody } from './large-heartbeats.ts';

type Proofs = NonNullable<HeartbeatBody['proofs']>;

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'a');
});
afterEach(() => hub.close());

const released = { body: { agent: { version: '0.3.0' } } };

function proofsOf(of: TestHost, value?: string): Proofs {
  const master = of.assignment?.accept[0]?.value as MasterValue;
  const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
  return [...of.tokens.values()]
    .filter((held) => !isDrop(held))
    .map(({ secret, send }) => ({
      secret,
      version: send,
      digest: encodeHex(tokenFileDigest(key, secret, utf8(value ?? of.tokenText(secret)))),
    }));
}

function prove(of: TestHost, proofs = proofsOf(of)): Promise<HeartbeatAnswer> {
  return of.heartbeat(hub, { tokens: [], body: { proofs } });
}

function unproven({ id }: TestHost): string[] {
  const { assignments } = hub.registry.get(id) ?? expect.unreachable();
  return assignments.filter(({ wanted }) => wanted?.ackedRevision !== wanted?.revision).map(({ secret }) => secret);
}

/** In one transaction, because each command reloads the caches. */
function createMany(count: number, usedBy: string, characters = 40): Promise<void> {
  return commitChange(hub, async (tx) => {
    for (let at = 0; at < count; at += 1) {
      const secret = `key-${at}`;
      const fields = { secret, version: 1, state: 'current', scheme: null, createdAtMs: 0 } as const;
      await writeSecret(tx, hub.vault, { name: secret, weak: false, createdAtMs: 0 });
      await writeVersion(tx, hub.vault, createVersion(hub.vault, utf8(secret.padEnd(characters, '"')), fields));
      await issueAssignments(hub, tx, secret, await addMembers(tx, hub.vault, secret, [toStoredParticipant(usedBy)]));
    }
  });
}

describe('a proof', () => {
  beforeEach(async () => {
    await importToken(hub);
    await prove(host);
  });

  it('counts only for its own host, value and version', async () => {
    const otherVersion = proofsOf(host).map((proof) => ({ ...proof, version: 2 }));
    for (const wrong of [[], proofsOf(await joinNew(hub, 'b')), proofsOf(host, 'a guess'), otherVersion]) {
      expect(await prove(host, wrong)).toMatchObject({ readsProofs: true });
      expect(unproven(host)).toEqual(['fleet']);
    }
    await prove(host);
    expect(unproven(host)).toEqual([]);
  });

  it('does not outlast a rejoin', async () => {
    const before = proofsOf(host);
    await prove(host);
    await host.rejoin(hub);
    await prove(host, before);
    expect(unproven(host)).toEqual(['fleet']);
    await prove(host);
    expect(unproven(host)).toEqual([]);
  });

  it('must be absent to prove a withdrawal', async () => {
    const before = proofsOf(host);
    await changeParticipants(hub, 'fleet', { remove: ['all'] }, operator);
    await prove(host);
    await prove(host, before);
    expect(unproven(host)).toEqual(['fleet']);
    await prove(host);
    expect(unproven(host)).toEqual([]);
  });
});

describe('an issued credential', () => {
  beforeEach(async () => {
    await importToken(hub, ['a']);
    expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
    await setIssuer(hub, 'fleet', { host: 'a' }, operator);
  });

  it('authenticates nobody, and is named to the agent', async () => {
    expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
    expect((await prove(host)).issued).toEqual(['fleet']);
  });

  it('proves its version beside the credential of a released agent', async () => {
    await host.heartbeat(hub, released);
    expect(unproven(host)).toEqual(['fleet']);
    await host.heartbeat(hub, released);
    expect(unproven(host)).toEqual([]);
  });

  it('gets the response of a wrong guess from a host that does not have it', async () => {
    const other = await joinNew(hub, 'b');
    for (const guess of [OLD_TOKEN, 'wrong'])
      expect(await codeOf(other.heartbeat(hub, { tokens: [guess, guess] }))).toBe('done');
  });
});

describe('many secrets', () => {
  it('are assigned up to the limit, and make even an empty heartbeat count', async () => {
    await createMany(limits.namedSecrets - 1, 'all');
    await createSecret(hub, { name: 'last', usedBy: ['a'] }, operator);
    await expect(createSecret(hub, { name: 'more', usedBy: ['all'] }, operator)).rejects.toMatchObject({
      code: 'held_secrets_full',
      details: { hosts: ['a'], limit: '1000 secrets' },
    });
    expect((await prove(host)).deliveries).toHaveLength(limits.deliveriesPerAnswer);
    const sender = await authenticate(hub, {
      rawHeaders: ['Authorization', `Bearer ${host.bearer()}`, 'X-Rollcall-Host', 'a'],
    });
    admitBody(sender, limits.largeHeartbeatBytes, 0);
    admitBody(sender, limits.largeHeartbeatBytes, 0);
    expect(await codeOf(() => admitBody(sender, 0, 0))).toBe('too_many_requests');
    expect(await codeOf(() => admitBody(sender, 0, 1_000))).toBe('done');
  }, 120_000);

  it('arrive in responses that an agent can read, even with the longest values', async () => {
    await createMany(50, 'a', limits.importedTokenMaxCharacters);
    for (let round = 0; round < 4; round += 1)
      expect(JSON.stringify(await prove(host)).length).toBeLessThan(limits.responseMaxBytes / 3);
    expect(unproven(host)).toEqual([]);
  });

  it('are withheld from a released agent that joins later, until it is upgraded', async () => {
    await createMany(20, 'all');
    await prove(host);
    const late = await joinNew(hub, 'late');
    for (let round = 0; round < 2; round += 1) await late.heartbeat(hub, released);
    expect([late.tokens.size, unproven(late).length]).toEqual([16, 4]);
    expect(await checkOldAgents(hub)).toMatchObject([
      { ok: false, detail: expect.stringContaining('late can hold only 16') },
    ]);
    await rotateSecret(hub, { secret: 'key-0' });
    await late.heartbeat(hub, released);
    expect([late.tokens.size, late.tokens.get('key-0')?.accept.length]).toEqual([16, 2]);
    for (let round = 0; round < 2; round += 1) await prove(late);
    expect([unproven(late), await checkOldAgents(hub)]).toEqual([[], []]);
  });

  it('are refused by name if their values exceed the headers of a released agent', async () => {
    await createMany(3, 'all', limits.importedTokenMaxCharacters);
    const create = () =>
      createSecret(hub, { name: 'more', value: encodeBase64url(utf8(OLD_TOKEN)), usedBy: ['all'] }, operator);
    await host.heartbeat(hub, released);
    await expect(create()).rejects.toMatchObject({ code: 'held_secrets_full', details: { hosts: ['a'] } });
    await prove(host);
    expect(await codeOf(create())).toBe('done');
  });
});
