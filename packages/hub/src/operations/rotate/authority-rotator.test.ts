import { copyFileSync, rmSync } from 'node:fs';
import type { HeartbeatBody } from '@rollcall/protocol';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { encodeRootFile, judgeListenerCertificate } from '@rollcall/x509';
import Fastify from 'fastify';
import { beforeEach, describe, expect, it } from 'vitest';
import { writeMeta } from '../../database/meta.ts';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { issuingOf, listAuthorities, toAuthorityRecord, writeAuthority } from '../../keys/authority/authorities.ts';
import { requestAuthority } from '../../keys/authority/authority-request.ts';
import { recordIssuedJwt, recordUnfetchedKeys } from '../../keys/authority/issued-jwts.ts';
import { type RootSource, signOffline } from '../../keys/authority/sign-offline.ts';
import { certify, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { runSelfCheck } from '../../monitoring/health/self-checks.fixture.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { registerJwtRoutes } from '../certify/jwt-routes.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { acceptTime } from '../restore/accept-time.ts';
import { acceptUnverified } from './accept-unverified.ts';
import { excludeRotation, setDeadline } from './change-rotation.ts';
import { planRotation } from './plan.ts';
import { advanceRotation, rollBackRotation, startRotation, stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub({ settings: { quietWindowMs: 0 } });
  host = await joinNew(hub, 'web-1');
  await report();
  await issuedBy();
});

const { csr } = newRequest();
const newRoot = { trustDomain: 'fleet.example' };
const firstRoot = () => ({ file: encodeRootFile(hub.certificateRoot) });
const leak = () => ({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS }) as const;
const advance = () => codeOf(advanceRotation(hub, 'authority', undefined, operator));
const report = (reissuing = false) => host.heartbeat(hub, { body: { bundle: hub.authorities.bundleId, reissuing } });
const rotate = (chain: string, input: Partial<StartInput> = {}) =>
  codeOf(
    startRotation(
      hub,
      { secret: 'authority', chain, reason: 'planned', exclude: [], deadlineMs: null, ...input },
      operator,
    ),
  );
const stored = async () =>
  (await listAuthorities(hub.db, hub.vault)).map(({ state, key_ciphertext }) => [state, key_ciphertext !== null]);

async function sign(source: RootSource): Promise<string> {
  const { request } = await requestAuthority(hub, operator);
  return signOffline(request, source, {
    random: hub.random,
    nowMs: hub.clock.now(),
    generateKeyPair: generateP256KeyPair,
  }).chain;
}

/** Requests a certificate, always for the same key, and returns the version that issued it. */
async function issuedBy(): Promise<number | undefined> {
  const chain = (await certify(hub, proofBody(hub, host, csr))).certificate.map((text) =>
    Buffer.from(text, 'base64url'),
  );
  judgeListenerCertificate({ chain, bundle: hub.authorities.roots, ...newRoot, host: host.id, nowMs: hub.clock.now() });
  return hub.authorities.trusted.find(({ authority }) => chain[1]?.equals(authority.certificateDer))?.version;
}

describe('a new root', () => {
  it('signs nothing before hosts trust it, and replaces the old root after they have switched', async () => {
    const { spiffe_sequence: before } = hub.authorities.bundle;
    await rotate(await sign(newRoot));
    expect(hub.authorities.bundle.spiffe_sequence).toBeGreaterThan(before);
    expect([hub.authorities.bundle.keys.length, await issuedBy(), await advance()]).toEqual([2, 1, 'phase_blocked']);
    await report();
    await hub.liveness.writeAll();
    hub = await hub.restart();
    expect([await advance(), await issuedBy(), await advance()]).toEqual(['done', 2, 'phase_blocked']);
    await report(true);
    expect(await advance()).toBe('phase_blocked');
    await report();
    expect([await advance(), await advance(), await advance()]).toEqual(['done', 'done', 'phase_blocked']);
    await report();
    expect([await advance(), hub.authorities.roots.length, await issuedBy()]).toEqual(['done', 1, 2]);
    expect(await stored()).toEqual([
      ['retired', false],
      ['issuing', true],
    ]);
    expect(await auditOf(hub)).toContain('authority.requested authority done');
  });

  it('waits for one quiet window after the clock was set back', async () => {
    hub.settings.quietWindowMs = HOUR_MS;
    await rotate(await sign(newRoot));
    const advanceAfter = async (ms: number) => {
      await hub.wall.advance(ms);
      await report();
      return advance();
    };
    expect([await advanceAfter(0), await advanceAfter(10 * HOUR_MS)]).toEqual(['done', 'done']);
    hub.wall.setWall(hub.wall.now() - 9 * HOUR_MS);
    await acceptTime(hub, operator);
    expect([await advanceAfter(0), await advanceAfter(HOUR_MS)]).toEqual(['phase_blocked', 'done']);
  });

  it('does not wait for a sleeping host, and lists it', async () => {
    await hub.wall.advance(2 * DAY_MS);
    await rotate(await sign(newRoot));
    expect(await showRotation(hub, 'authority')).toMatchObject({ asleep: ['web-1'], blockers: [] });
  });

  it('is rolled back certificates first, without counting a report from before the switch', async () => {
    await rotate(await sign(newRoot));
    await report();
    await advance();
    await issuedBy();
    await rollBackRotation(hub, 'authority', 'test', operator);
    expect([await issuedBy(), hub.authorities.roots.length, await advance()]).toEqual([1, 2, 'phase_blocked']);
    await report();
    await advance();
    expect(await stored()).toEqual([
      ['issuing', true],
      ['retired', false],
    ]);
  });
});

it('issues from a new intermediate under the same root without waiting', async () => {
  await rotate(await sign(firstRoot()));
  expect([hub.authorities.roots.length, await advance(), await issuedBy()]).toEqual([1, 'done', 2]);
});

it('sends the bundle only to a host that reports another one', async () => {
  const answers = [await host.heartbeat(hub, { body: { bundle: '' } }), await report(), await host.heartbeat(hub)];
  expect(answers.map(({ statements }) => JSON.stringify(statements).includes('trust-bundle'))).toEqual([
    true,
    false,
    false,
  ]);
});

describe('after a leak', () => {
  const passDeadline = async () => {
    await rotate(await sign(newRoot), leak());
    await hub.wall.advance(HOUR_MS);
    await stepRotations(hub);
  };

  it('the root must change, and ends at the deadline', async () => {
    expect(await rotate(await sign(firstRoot()), leak())).toBe('new_root_required');
    await passDeadline();
    expect(await showRotation(hub, 'authority')).toMatchObject({ rotation: { phase: 'disable' }, cutOff: ['web-1'] });
    expect([hub.authorities.roots.length, await issuedBy()]).toEqual([1, 2]);
    await report();
    await advance();
    expect(await rotate(await sign(firstRoot()))).toBe('new_root_required');
  });

  it.each([
    ['accept', 0, false],
    ['switch', 1, false],
    ['reverting', 1, true],
    ['withdrawing', 0, true],
  ])('a rotation in %s ends without waiting, so that the same chain can be used', async (phase, advances, isBack) => {
    await rotate(await sign(newRoot));
    await report();
    if (advances > 0) await advance();
    await issuedBy();
    if (isBack) await rollBackRotation(hub, 'authority', 'too early', operator);
    expect((await showRotation(hub, 'authority')).rotation.phase).toBe(phase);
    const chain = await sign(newRoot);
    expect(await rotate(chain, leak())).toBe('rotation_running');
    const exclude = [host.id];
    if (isBack) await excludeRotation(hub, 'authority', { exclude, reason: 'leak' }, operator);
    else await setDeadline(hub, 'authority', { untilMs: hub.clock.now(), exclude }, operator);
    while (await stepRotations(hub));
    expect(await rotate(chain, leak())).toBe('done');
  });

  it.each([true, false])('a restore does not bring the root back (leak: %s)', async (hasLeaked) => {
    hub.tamper(`vacuum into '${hub.file}.backup'`);
    await (hasLeaked ? passDeadline() : rotate(await sign(newRoot)));
    const { spiffe_sequence: before } = hub.authorities.bundle;
    await hub.close();
    for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
    copyFileSync(`${hub.file}.backup`, hub.file);
    await hub.wall.advance(1_000);
    hub = await hub.restart();
    await acceptRestore(hub, operator);
    expect(hub.authorities.bundle.spiffe_sequence).toBeGreaterThan(before);
    expect(await runSelfCheck(hub, 'authority_trusted')).toMatchObject({ ok: !hasLeaked });
    expect([hub.authorities.roots.length, await codeOf(issuedBy())]).toEqual(
      hasLeaked ? [0, 'unusable_authority'] : [1, 'done'],
    );
    await rotate(await sign(newRoot));
    expect(await issuedBy()).toBe(hasLeaked ? 2 : 1);
  });
});

describe('bad input', () => {
  it('changes nothing, and does not use up the request', async () => {
    expect(await rotate('')).toBe('authority_not_requested');
    const stale = await sign(firstRoot());
    const good = await sign(firstRoot());
    for (const chain of ['', stale, good + good]) expect(await rotate(chain)).toBe('authority_chain_invalid');
    expect(await stored()).toEqual([['issuing', true]]);
    expect([await rotate(good), await rotate(good)]).toEqual(['done', 'authority_not_requested']);
  });

  it.each([
    ['unreadable_key', () => new Uint8Array(32)],
    ['key_of_another', () => hub.certificateRoot.privateKeyPkcs8],
  ])('a stored authority with %s is reported and never used', async (reason, key) => {
    const { version, state, root, certificate } = issuingOf(await listAuthorities(hub.db, hub.vault));
    const record = toAuthorityRecord(
      hub.vault,
      { certificateDer: certificate, privateKeyPkcs8: key() },
      { version, state, root },
    );
    await transact(hub.db, (tx) => writeAuthority(tx, hub.vault, record, hub.clock.now()));
    const error = { code: 'unusable_authority', details: { reason } };
    await expect(hub.authorities.reload()).rejects.toMatchObject(error);
    expect(await issuedBy()).toBe(1);
    await expect(hub.restart()).rejects.toMatchObject(error);
  });

  it('cannot create a secret with the name of the rotation', async () => {
    expect(await codeOf(createSecret(hub, { name: 'authority' }, operator))).toBe('secret_reserved');
  });
});

it('waits under the same root for a host that needs the new CRL, also after a restart', async () => {
  const reportList = (reloading: boolean) =>
    host.heartbeat(hub, { body: { bundle: hub.authorities.bundleId, revocations: 1, reloading } });
  await rotate(await sign(firstRoot()));
  await reportList(true);
  expect(await advance()).toBe('phase_blocked');
  hub = await hub.restart();
  expect(await advance()).toBe('phase_blocked');
  await reportList(false);
  expect(await advance()).toBe('done');
});

/** Lets the hub advance as far as it will, while the host reports each bundle. */
async function settle(body: (bundle: string) => Partial<HeartbeatBody> = () => ({})): Promise<string> {
  do {
    const { bundleId: bundle } = hub.authorities;
    await host.heartbeat(hub, { body: { bundle, ...body(bundle) } });
  } while (await stepRotations(hub));
  const { rotation, blockers, unverified = [] } = await showRotation(hub, 'authority');
  return [rotation.phase, ...[...blockers, ...unverified].map(({ who, code }) => `${who} ${code}`)].join(', ');
}

const HELD = 'accept, authority jwt_key_recent';
const issueJwt = () => transact(hub.db, (tx) => recordIssuedJwt(hub, tx));
const asNewHub = () => transact(hub.db, (tx) => recordUnfetchedKeys(tx, hub.vault));

async function fetchKeys(url = '/v1/jwks', from = hub): Promise<void> {
  const app = Fastify().setValidatorCompiler(() => () => true);
  registerJwtRoutes(app, from);
  expect((await app.inject({ url })).statusCode).toBe(200);
}

describe('an automatic rotation', () => {
  const WAIT_MS = HOUR_MS / 4;
  const rotateAlone = async () => {
    await rotate(await sign(firstRoot()), { auto: 'all' });
    return (await settle()).replace(/^done.*/, 'done');
  };

  it.each<[string, string, () => Promise<unknown>]>([
    ['nobody has fetched the keys', 'done', async () => undefined],
    ['only the discovery document was fetched', 'done', () => fetchKeys('/.well-known/openid-configuration')],
    ['the SPIFFE bundle was fetched', HELD, () => fetchKeys('/v1/spiffe-bundle')],
    ['the keys were fetched before a restart', HELD, () => fetchKeys().then(async () => (hub = await hub.restart()))],
    [
      'another replica has served the keys',
      HELD,
      async () => {
        const other = await hub.replica('other');
        await fetchKeys('/v1/jwks', other);
        await transact(hub.db, (tx) => other.replicas.leave(tx));
      },
    ],
    [
      'the record is damaged',
      HELD,
      async () => hub.tamper(`update meta set value = '1' where key = 'jwt_key_fetches'`),
    ],
  ])('of a new hub with JWTs: if %s, ends as %s', async (_what, expected, before) => {
    await asNewHub();
    await before();
    await issueJwt();
    expect(await rotateAlone()).toBe(expected);
  });

  it('does not wait for readers of keys that have signed nothing', async () => {
    await asNewHub();
    await fetchKeys();
    expect(await rotateAlone()).toBe('done');
  });

  const beforeFirstJwt: Record<string, () => Promise<unknown>> = {
    'an upgrade from 0.3.0': async () => undefined,
    'a new epoch, as after a restore': () => asNewHub().then(() => (hub.epoch += 1)),
    'a replica of another release': async () => {
      await asNewHub();
      hub.tamper(`insert into replicas select 'old', 'old', '0.3.0', renewals, report, mac from replicas`);
      await issueJwt();
      hub.tamper(`delete from replicas where id = 'old'`);
    },
  };
  describe.each(Object.entries(beforeFirstJwt))('after %s', (_what, before) => {
    it.each([
      [WAIT_MS - 1, HELD],
      [WAIT_MS, 'done'],
    ])('and %d ms without a fetch, ends as %s', async (silenceMs, expected) => {
      await before();
      await issueJwt();
      await hub.wall.advance(silenceMs);
      await issueJwt();
      expect(await rotateAlone()).toBe(expected);
    });
  });

  it('keeps waiting if 0.4.0 has issued JWTs', async () => {
    await writeMeta(hub.db, hub.vault, 'jwts_issued', 'true');
    await issueJwt();
    await hub.wall.advance(HOUR_MS);
    expect(await rotateAlone()).toBe(HELD);
  });

  it('lets a script for 0.4.0 end the wait that it has skipped', async () => {
    const advanceFrom = (phase: 'accept' | 'switch') => codeOf(advanceRotation(hub, 'authority', phase, operator));
    await asNewHub();
    expect([await rotateAlone(), await advanceFrom('accept')]).toEqual(['done', 'rotation_moved_on']);
    await issueJwt();
    expect([await rotateAlone(), await advanceFrom('accept')]).toEqual(['done', 'done']);
    expect(await advanceFrom('switch')).toBe('rotation_moved_on');
    await hub.wall.advance(WAIT_MS);
    expect(await advanceFrom('accept')).toBe('rotation_moved_on');
  });
});

describe('once the hub has issued a JWT, and a verifier has fetched the keys', () => {
  beforeEach(async () => {
    await asNewHub();
    await issueJwt();
    await fetchKeys();
  });

  it('a new key signs after 15 minutes, also across a restart', async () => {
    const until = new Date(hub.clock.now() + HOUR_MS / 4).toISOString();
    await rotate(await sign(firstRoot()), { auto: 'all' });
    hub = await hub.restart();
    await hub.wall.advance(HOUR_MS / 4 - 1);
    expect([await settle(), hub.authorities.issuing.version]).toEqual([HELD, 1]);
    const status = await showRotation(hub, 'authority');
    expect([status.unverified, status.policy]).toMatchObject([[{ until, isWarning: true }], undefined]);
    await hub.wall.advance(1);
    expect(await settle()).toMatch(/^done/);
  });

  it('an operator can advance earlier, and a leak does not wait', async () => {
    await rotate(await sign(firstRoot()), { auto: 'all' });
    expect([await settle(), await advance(), await settle()]).toEqual([HELD, 'done', expect.stringMatching(/^done/)]);
    await rotate(await sign(newRoot), { ...leak(), auto: 'all' });
    expect(await settle()).toBe('done');
  });
});

describe('a server', () => {
  const serving = (result: string) => (bundle: string) => ({ served: [{ name: 'nginx', result, bundle }] });
  const UNPROBED = 'web-1/nginx certificate_unprobed';
  beforeEach(async () => {
    await rotate(await sign(firstRoot()), { auto: 'all' });
  });

  it('holds the rotation until its probe shows the new certificate', async () => {
    const { bundleId: beforeSwitch } = hub.authorities;
    expect(await settle(() => serving('current')(beforeSwitch))).toBe('switch, web-1 certificate_outdated');
    expect(await settle(serving('failed'))).toBe('switch, web-1 certificate_probe_failed');
    expect(await settle(serving('outdated'))).toBe('switch, web-1 old_certificate_served');
    await hub.liveness.writeAll();
    hub = await hub.restart();
    expect(await advance()).toBe('phase_blocked');
    await hub.wall.advance(2 * DAY_MS);
    expect(await settle(serving('outdated'))).toBe('switch, web-1 old_certificate_served');
    expect(await settle(serving('current'))).toBe('done');
    expect((await showRotation(hub, 'authority')).verification).toEqual({ verified: true, reasons: [] });
  });

  it('without a probe is only listed by default', async () => {
    expect(await settle(serving('unprobed'))).toBe(`done, ${UNPROBED}`);
    expect((await showRotation(hub, 'authority')).verification?.reasons).toMatchObject([{ code: 'risks' }]);
  });

  it('stops a strict hub until it has a new agent and a probe', async () => {
    hub.settings.unverified = 'stop';
    expect(await settle()).toBe('observe, web-1 certificate_unreported');
    expect(await settle(serving('unprobed'))).toBe(`observe, ${UNPROBED}`);
    expect(await settle(serving('current'))).toBe('done');
    expect(await settle(() => ({ ticketStamp: '' }))).toBe('done');
  });

  it.each([{}, { inAdvance: true, who: ['service:nginx'] }])('can be accepted: %j', async (scope) => {
    hub.settings.unverified = 'stop';
    expect(await settle(serving('unprobed'))).toBe(`observe, ${UNPROBED}`);
    await issuedBy();
    await acceptUnverified(hub, 'authority', { code: 'certificate_unprobed', reason: 'client', ...scope }, operator);
    expect(await settle(serving('unprobed'))).toBe(`done, ${UNPROBED}`);
    expect((await planRotation(hub, 'authority')).unverified).toMatchObject([{ accepted: { reason: 'client' } }]);
  });
});
