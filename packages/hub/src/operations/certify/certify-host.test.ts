import { createPublicKey } from 'node:crypto';
import { decodeBase64url, encodeBase64url } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { CertificateBody } from '@rollcall/protocol';
import { judgeListenerCertificate, verifyCertificateRequest } from '@rollcall/x509';
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { USED_CHALLENGE_KEPT_MS } from '../../fleet/key-proofs/proven-host.ts';
import {
  addExisting,
  attackerBearer,
  createHostKey,
  createTestHost,
  joinNew,
  type TestHost,
} from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, joinBodyWith, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { addHost, rejoinHost } from '../join/add-host.ts';
import { joinHost } from '../join/join-host.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { resumeHost, suspendHost } from '../manage-hosts/suspend-host.ts';
import { acceptFirstUse } from '../pin-keys/accept-first-use.ts';
import { approvePin, confirmPin } from '../pin-keys/decide-pin.ts';
import { acceptTime } from '../restore/accept-time.ts';
import { certifyHost, challengeHost } from './certify-host.ts';
import { ENDED_CERTIFICATES_KEPT_MS } from './issue-host-certificate.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

const asked = newRequest();
const certified = (body: CertificateBody) => codeOf(certify(hub, body));
const issued = async () => (await auditOf(hub)).filter((line) => line.startsWith('certificate'));
const challenge = (id: string) =>
  challengeHost(hub, { host: id, purpose: 'certificate', suite: 'x-wing' }, host.key.public.bytes).challenge;

const recordOf = (serial: string) =>
  hub.db.selectFrom('certificates').selectAll().where('serial', '=', serial).executeTakeFirst();

describe('a certificate for the owner of the pinned key', () => {
  it('is for a listener, and has the key of the request and the name of the host', async () => {
    const answer = await certify(hub, proofBody(hub, host, asked.csr));
    const leaf = leafOf(answer);
    expect(answer.certificate).toHaveLength(2);
    expect(leaf).toMatchObject({
      uris: ['spiffe://fleet.example/host/agent-7/listener'],
      dnsNames: ['agent-7.host.fleet.example'],
      ips: [],
      extendedKeyUsage: ['serverAuth'],
      isCa: false,
      notBeforeMs: hub.wall.now() - limits.certificateBackdateMs,
      notAfterMs: hub.wall.now() + DAY_MS,
      spkiDer: Uint8Array.from(createPublicKey(asked.privateKey).export({ format: 'der', type: 'spki' })),
    });
    const judged = judgeListenerCertificate({
      chain: [leaf.der],
      bundle: [hub.authorities.issuing.authority.certificateDer],
      trustDomain: 'fleet.example',
      host: 'agent-7',
      nowMs: hub.wall.now(),
    });
    expect(judged.serial).toBe(leaf.serial);
  });

  it('is stored with host, incarnation, key and kind of proof, and is audited', async () => {
    const { serial, spkiSha256 } = leafOf(await certify(hub, proofBody(hub, host, asked.csr)));
    expect(await recordOf(serial)).toMatchObject({
      host: 'agent-7',
      incarnation: 1,
      use: 'listener',
      proof: 'pinned-key',
      key_sha256: Buffer.from(spkiSha256).toString('hex'),
    });
    const record = (await listAudit(hub.db, 0, 100, { action: 'certificate.issued' }))[0];
    expect(record).toMatchObject({
      actor: { id: 'agent-7', kind: 'host', authMethod: 'pinned-key', verified: true },
      target: 'agent-7',
      details: { serial, incarnation: 1, proof: 'pinned-key', from: '192.0.2.1' },
    });
  });

  it('is not issued if the audit record cannot be written', async () => {
    hub.tamper(`create trigger full before insert on audit begin select raise(fail, 'disk full'); end`);
    const body = proofBody(hub, host, asked.csr);
    expect(await certified(body)).toMatch(/^SQLITE/);
    hub.tamper('drop trigger full');
    // The challenge is still valid.
    expect(await certified(body)).toBe('done');
  });

  it('is the same for repeated requests with the same key within ten minutes', async () => {
    const first = leafOf(await certify(hub, proofBody(hub, host, asked.csr)));
    expect(leafOf(await certify(hub, proofBody(hub, host, asked.csr))).serial).toBe(first.serial);
    expect(leafOf(await certify(hub, proofBody(hub, host, newRequest().csr))).serial).not.toBe(first.serial);
    await hub.wall.advance(limits.joinRepeatMs);
    expect(leafOf(await certify(hub, proofBody(hub, host, asked.csr))).serial).not.toBe(first.serial);
    expect(await issued()).toHaveLength(3);
  });

  it('is not repeated after the clock was set back, because it is not valid yet', async () => {
    await hub.wall.advance(2 * HOUR_MS);
    await certify(hub, proofBody(hub, host, asked.csr));
    hub.wall.setWall(hub.wall.now() - HOUR_MS);
    await acceptTime(hub, operator);
    expect(leafOf(await certify(hub, proofBody(hub, host, asked.csr))).notBeforeMs).toBeLessThan(hub.clock.now());
  });

  it('is deleted a week after it has expired, and not before', async () => {
    const { serial } = leafOf(await certify(hub, proofBody(hub, host, asked.csr)));
    await hub.wall.advance(DAY_MS + ENDED_CERTIFICATES_KEPT_MS - HOUR_MS);
    await certify(hub, proofBody(hub, host, newRequest().csr));
    expect(await recordOf(serial)).toBeDefined();
    await hub.wall.advance(2 * HOUR_MS);
    await certify(hub, proofBody(hub, host, newRequest().csr));
    expect(await recordOf(serial)).toBeUndefined();
  });
});

describe('a challenge', () => {
  it('is valid once', async () => {
    const body = proofBody(hub, host, asked.csr);
    expect(await certified(body)).toBe('done');
    expect(await certified(body)).toBe('unauthenticated');
    expect(await certified(proofBody(hub, host, asked.csr))).toBe('done');
  });

  it('is valid once even if two requests send the same answer at the same time', async () => {
    const body = proofBody(hub, host, asked.csr);
    const both = await Promise.all([certified(body), certified(body)]);
    expect(both.sort()).toEqual(['done', 'unauthenticated']);
  });

  it('is valid until it expires, after which its row is deleted', async () => {
    const late = proofBody(hub, host, asked.csr);
    const inTime = proofBody(hub, host, asked.csr);
    await hub.wall.advance(limits.challengeMs - 1);
    expect(await certified(inTime)).toBe('done');
    await hub.wall.advance(1);
    expect(await certified(late)).toBe('unauthenticated');
    expect(await certified(inTime)).toBe('unauthenticated');
    await hub.wall.advance(USED_CHALLENGE_KEPT_MS);
    await certify(hub, proofBody(hub, host, asked.csr));
    expect(await hub.db.selectFrom('used_challenges').selectAll().execute()).toHaveLength(1);
  });

  it('is not stored before it is answered, and is still valid after a restart', async () => {
    for (let count = 0; count < 100; count += 1) challenge(`stranger-${count}`);
    expect(await hub.db.selectFrom('used_challenges').selectAll().execute()).toEqual([]);
    const body = proofBody(hub, host, asked.csr);
    const restarted = await hub.restart();
    expect(await codeOf(certify(restarted, body))).toBe('done');
    expect(await codeOf(certify(restarted, body))).toBe('unauthenticated');
  });

  it.each<[string, (body: CertificateBody) => Partial<CertificateBody>]>([
    ['another request', () => ({ csr: encodeBase64url(newRequest().csr) })],
    ['another host', () => ({ host: 'agent-8' })],
    ['a flipped answer', ({ answer }) => ({ answer: flip(answer, 3) })],
    ['a flipped id', ({ id }) => ({ id: flip(id, 70) })],
    ['a flipped salt', ({ id }) => ({ id: flip(id, 1) })],
    ['a shorter id', ({ id }) => ({ id: id.slice(0, 40) })],
    ['the id of another challenge', () => ({ id: challenge('agent-7').id })],
    ['the id of another host’s challenge', () => ({ id: challenge('agent-8').id })],
  ])('answered with %s proves nothing', async (_what, change) => {
    await joinNew(hub, 'agent-8');
    const body = proofBody(hub, host, asked.csr);
    expect(await certified({ ...body, ...change(body) })).toBe('unauthenticated');
    expect(await certified(body)).toBe('done');
  });

  it('does not show whether the host exists: it has the same fields and sizes for all ids of the same length', async () => {
    await addHost(hub, { host: 'agent-8' }, operator);
    const sizes = ['agent-7', 'agent-8', 'agent-9'].map((id) => {
      const { id: challengeId, purpose, enc, ct } = challenge(id);
      return [challengeId.length, purpose, enc.length, ct.length];
    });
    expect(new Set(sizes.map(String)).size).toBe(1);
    expect(challenge('agent-7').id).not.toBe(challenge('agent-7').id);
  });

  it('can be answered only with the pinned key', () => {
    expect(() => proofBody(hub, host, asked.csr, { key: createHostKey() })).toThrow(
      expect.objectContaining({ code: 'challenge_unopenable' }),
    );
    expect(() => proofBody(hub, createTestHost('unknown-host'), asked.csr)).toThrow(
      expect.objectContaining({ code: 'challenge_unopenable' }),
    );
    expect(proofBody(hub, host, asked.csr).host).toBe('agent-7');
  });
});

describe('no certificate is issued', () => {
  it('for a host token, whether issued or derived from the master key by an attacker', async () => {
    const body = proofBody(hub, host, asked.csr);
    const bearers = [host.bearer(), attackerBearer(hub, 'agent-7', 1, 1)];
    for (const bearer of bearers) {
      const bytes = decodeBase64url(bearer.slice(4))?.subarray(0, 32) ?? new Uint8Array(32);
      expect(await certified({ ...body, answer: encodeBase64url(bytes) })).toBe('unauthenticated');
    }
    expect(await certified(body)).toBe('done');
  });

  it('to a suspended host until it is resumed', async () => {
    await suspendHost(hub, 'agent-7', operator);
    expect(await certified(proofBody(hub, host, asked.csr))).toBe('unauthenticated');
    await resumeHost(hub, 'agent-7', operator);
    expect(await certified(proofBody(hub, host, asked.csr))).toBe('done');
  });

  it.each([
    ['evicted', () => evictHost(hub, 'agent-7', false, operator)],
    ['removed', () => removeHost(hub, 'agent-7', operator)],
    ['suspended', () => suspendHost(hub, 'agent-7', operator)],
  ])('to a host that is %s before it answers the challenge', async (_what, end) => {
    const body = proofBody(hub, host, asked.csr);
    await end();
    expect(await certified(body)).toBe('unauthenticated');
    expect(await issued()).toEqual([]);
  });

  it('for a key that is no longer pinned when the host answers', async () => {
    const body = proofBody(hub, host, asked.csr);
    const successor = createHostKey();
    await host.heartbeat(hub, { key: successor });
    await approvePin(hub, 'agent-7', successor.public.fingerprint, operator);
    expect(await certified(body)).toBe('unauthenticated');
    host.key = successor;
    expect(await certified(proofBody(hub, host, asked.csr))).toBe('done');
  });

  it('for a key that was pinned on first use, until an operator confirms it', async () => {
    const old = await addExisting(hub, 'agent-8');
    const bearer = attackerBearer(hub, 'agent-8', 1, 1);
    await old.heartbeat(hub, { bearer });
    await hub.wall.advance(DAY_MS);
    await old.heartbeat(hub, { bearer });
    await acceptFirstUse(
      hub,
      { on: true, until: new Date(hub.wall.now() + HOUR_MS).toISOString(), exposed: 0 },
      operator,
    );
    await old.heartbeat(hub, { bearer });
    expect(hub.registry.get('agent-8')?.pinState).toBe('pinned');
    expect(await certified(proofBody(hub, old, asked.csr))).toBe('unauthenticated');
    await confirmPin(hub, 'agent-8', old.key.public.fingerprint, operator);
    expect(await certified(proofBody(hub, old, asked.csr))).toBe('done');
  });

  it('for another use than the proof covers', async () => {
    const body = proofBody(hub, host, asked.csr, { use: 'client' });
    expect(await certified({ ...body, use: 'listener' })).toBe('unauthenticated');
    expect(await certified(body)).toBe('done');
  });

  it('for a malformed request, which the hub parses only after the proof', async () => {
    const none = Uint8Array.of(1, 2, 3);
    expect(await certified(proofBody(hub, host, none))).toBe('malformed_certificate_request');
    const other = proofBody(hub, host, asked.csr);
    expect(await certified({ ...other, csr: encodeBase64url(none) })).toBe('unauthenticated');
    expect(await certified({ ...other, csr: '' })).toBe('malformed_request');
    expect(await certified(other)).toBe('done');
  });

  it('without a valid proof, and such requests do not count against the rate limit of the host', async () => {
    const turns: string[] = [];
    const checkRateLimit = (id: string) => void turns.push(id);
    const body = proofBody(hub, host, asked.csr);
    await codeOf(certifyHost(hub, { body: { ...body, answer: flip(body.answer, 2) }, from: '', checkRateLimit }));
    expect(turns).toEqual([]);
    await certifyHost(hub, { body, from: '', checkRateLimit });
    expect(turns).toEqual(['agent-7']);
  });
});

describe('damaged data does not cause a 401', () => {
  it.each(['hosts', 'host_keys'])('with a damaged row of %s, the owner of the key gets a 503', async (table) => {
    const body = proofBody(hub, host, asked.csr);
    hub.tamper(`update ${table} set mac = x'00'`);
    expect(await certified(body)).toBe('unavailable');
    expect(await certified({ ...body, answer: flip(body.answer, 2) })).toBe('unauthenticated');
  });
});

describe('a host whose clock', () => {
  const at = (ms: number) => ({ sentAt: new Date(hub.wall.now() + ms).toISOString() });

  it('is up to an hour behind gets a certificate that is already valid by its clock', async () => {
    const leaf = leafOf(await certify(hub, proofBody(hub, host, asked.csr, at(-HOUR_MS / 2))));
    expect(leaf.notBeforeMs).toBe(hub.wall.now() - HOUR_MS / 2);
    expect(await certified(proofBody(hub, host, newRequest().csr, at(-HOUR_MS)))).toBe('done');
  });

  it.each([
    ['75 minutes behind', -75 * 60_000],
    ['75 hours behind', -75 * HOUR_MS],
    ['13 hours ahead', 13 * HOUR_MS],
    ['years ahead', 2_000 * DAY_MS],
  ])('is %s gets an error with the difference instead of a certificate', async (_what, skewMs) => {
    const body = proofBody(hub, host, asked.csr, at(skewMs));
    await expect(certify(hub, body)).rejects.toMatchObject({ code: 'host_clock_wrong', details: { skewMs } });
    expect(await certified(proofBody(hub, host, asked.csr, { ...at(skewMs), use: 'client' }))).toBe('done');
    expect(await certified(proofBody(hub, host, asked.csr, at(HOUR_MS)))).toBe('done');
  });

  it('is wrong gets no such error if it was evicted', async () => {
    const body = proofBody(hub, host, asked.csr, at(13 * HOUR_MS));
    await evictHost(hub, 'agent-7', false, operator);
    expect(await certified(body)).toBe('unauthenticated');
  });

  it('is right gets a certificate after a jump of the hub clock only if it is valid by both times', async () => {
    hub.wall.setWall(hub.wall.now() + 2 * HOUR_MS);
    expect(await certified(proofBody(hub, host, asked.csr))).toBe('done');
    hub.wall.setWall(hub.wall.now() + 48 * HOUR_MS);
    expect(await certified(proofBody(hub, host, asked.csr))).toBe('hub_time_jumped');
  });

  it('is right gets the client certificate that it needs to confirm a jump of the hub clock', async () => {
    hub.wall.setWall(hub.wall.now() + 48 * HOUR_MS);
    const leaf = leafOf(await certify(hub, proofBody(hub, host, asked.csr, { use: 'client' })));
    expect(leaf.notAfterMs).toBe(hub.clock.now() + DAY_MS);
  });
});

describe('a certificate authority that expires soon', () => {
  const hubWith = async (authorityLifetimeMs: number) => {
    const ending = await createTestHub({ authorityLifetimeMs });
    return { ending, of: await joinNew(ending, 'agent-7') };
  };

  it('issues certificates that expire with it, and logs a warning', async () => {
    const { ending, of } = await hubWith(3 * HOUR_MS);
    const leaf = leafOf(await certify(ending, proofBody(ending, of, asked.csr)));
    expect(leaf.notAfterMs).toBe(ending.authorities.issuing.authority.certificate.notAfterMs);
    expect(ending.logged.some((line) => line.startsWith('warn') && line.includes('authority_ends'))).toBe(true);
  });

  it('issues no certificate that would expire too soon, and returns the reason', async () => {
    const { ending, of } = await hubWith(HOUR_MS / 2);
    await expect(certify(ending, proofBody(ending, of, asked.csr))).rejects.toMatchObject({
      code: 'unusable_authority',
      details: { reason: 'expires_too_soon' },
    });
  });

  it('does not prevent hosts from joining', async () => {
    const ending = await createTestHub({ authorityLifetimeMs: HOUR_MS / 2 });
    const of = createTestHost('agent-7');
    const { token = '' } = await addHost(ending, { host: 'agent-7' }, operator);
    const answer = await joinHost(ending, joinBodyWith(of, token, asked.csr), '192.0.2.1');
    expect(answer).not.toHaveProperty('certificate');
    expect(answer.deliveries).toHaveLength(1);
  });
});

describe('a certificate for a host that joins', () => {
  it('is in the same response, and belongs to the new incarnation', async () => {
    const { token = '' } = await rejoinHost(hub, 'agent-7', undefined, operator);
    const { serial } = leafOf(await joinHost(hub, joinBodyWith(host, token, asked.csr), '192.0.2.1'));
    expect(await recordOf(serial)).toMatchObject({ incarnation: 2, proof: 'join-token' });
  });

  it('is the same if the host repeats the request, but the token is not valid for another request', async () => {
    const fresh = createTestHost('agent-8');
    const { token = '' } = await addHost(hub, { host: 'agent-8' }, operator);
    const body = joinBodyWith(fresh, token, asked.csr);
    const first = await joinHost(hub, body, '192.0.2.1');
    expect((await joinHost(hub, body, '192.0.2.1')).certificate).toEqual(first.certificate);
    const other = joinBodyWith(fresh, token, newRequest().csr);
    expect(await codeOf(joinHost(hub, other, '192.0.2.1'))).toBe('unauthenticated');
    expect(await codeOf(joinHost(hub, fresh.joinBody(token), '192.0.2.1'))).toBe('unauthenticated');
    expect(await issued()).toEqual(['certificate.issued agent-8 done']);
    await hub.wall.advance(limits.joinRepeatMs);
    expect(await codeOf(joinHost(hub, body, '192.0.2.1'))).toBe('unauthenticated');
  });

  it('is covered by the proof, and the request must have both `csr` and `use`', async () => {
    const fresh = createTestHost('agent-8');
    const { token = '' } = await addHost(hub, { host: 'agent-8' }, operator);
    const good = joinBodyWith(fresh, token, asked.csr);
    const join = (changes: object) => codeOf(joinHost(hub, { ...good, ...changes }, '192.0.2.1'));
    expect(await join({ csr: encodeBase64url(newRequest().csr) })).toBe('unauthenticated');
    expect(await join({ csr: undefined, use: undefined })).toBe('unauthenticated');
    expect(await join({ use: undefined })).toBe('malformed_request');
    expect(await join({ csr: undefined })).toBe('malformed_request');
    expect(await join({ csr: '' })).toBe('malformed_request');
    expect(await join({ use: 'client' })).toBe('unauthenticated');
    const none = joinBodyWith(fresh, token, Uint8Array.of(1, 2, 3));
    expect(await codeOf(joinHost(hub, none, '192.0.2.1'))).toBe('malformed_certificate_request');
    expect(await join({})).toBe('done');
  });

  it('is revoked with the host', async () => {
    const { serial } = leafOf(await certify(hub, proofBody(hub, host, asked.csr)));
    await removeHost(hub, 'agent-7', operator);
    await hub.revocations.update();
    expect(hub.revocations.list.certificates.map((revoked) => revoked.serial)).toContain(serial);
  });
});

/** Changes one character. */
function flip(text: string, at: number): string {
  return `${text.slice(0, at)}${text[at] === 'A' ? 'B' : 'A'}${text.slice(at + 1)}`;
}

it('answers each of many concurrent requests on its own merits', async () => {
  const other = await joinNew(hub, 'agent-8');
  const suspended = proofBody(hub, other, asked.csr);
  await suspendHost(hub, other.id, operator);
  const keys = Array.from({ length: limits.requestsPerTransaction + 1 }, () => newRequest().csr);
  const bad = Promise.all([suspended, proofBody(hub, host, Uint8Array.of(1))].map(certified));
  const answers = await Promise.all(keys.map((csr) => certify(hub, proofBody(hub, host, csr))));
  expect(await bad).toEqual(['unauthenticated', 'malformed_certificate_request']);
  expect(answers.map((answer) => leafOf(answer).spkiDer)).toEqual(
    keys.map((csr) => verifyCertificateRequest(csr).spkiDer),
  );
  expect(await hub.db.selectFrom('certificates').select('serial').execute()).toHaveLength(keys.length);
});
