import { encodeBase64url } from '@rollcall/core/bytes';
import type { CsrUse } from '@rollcall/core/keys';
import { answerChallenge } from '@rollcall/core/seal';
import type { JwtBody } from '@rollcall/protocol';
import { toJwks, toJwtKey } from '@rollcall/x509';
import { createLocalJWKSet, jwtVerify } from 'jose';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { hasIssuedJwts } from '../../keys/authority/issued-jwts.ts';
import { certify, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { challengeHost } from './certify-host.ts';
import { createJwtHandler } from './issue-jwt.ts';

let hub: TestHub;
let api: TestHost;
let serial: string;

function prove(use: CsrUse = 'caller', { id: host, key } = api): JwtBody {
  const { challenge } = challengeHost(hub, { host, purpose: 'jwt', suite: 'x-wing' }, key.public.bytes);
  const subject = { purpose: 'jwt', use, audience: 'billing' } as const;
  const { id, answer } = answerChallenge(challenge, { host, hostKeys: [key], subject });
  return { host, id: encodeBase64url(id), answer: encodeBase64url(answer), use, audience: 'billing' };
}
const issue = (body: JwtBody) => createJwtHandler(hub)({ body, checkRateLimit: () => undefined });

beforeEach(async () => {
  hub = await createTestHub();
  api = await joinNew(hub, 'api-1');
  ({ serial } = leafOf(await certify(hub, proofBody(hub, api, newRequest().csr, { use: 'caller' }))));
});

it('issues a JWT that another library verifies', async () => {
  const keys = createLocalJWKSet(toJwks([toJwtKey(hub.authorities.issuing.authority.certificate.spkiDer)], 'sig'));
  const expected = { issuer: 'https://127.0.0.1:7443', audience: 'billing', currentDate: new Date(hub.clock.now()) };
  const { payload } = await jwtVerify((await issue(prove())).token, keys, expected);
  expect(payload).toMatchObject({ sub: 'spiffe://fleet.example/host/api-1/caller', rollcall_serial: serial });
  expect(await hasIssuedJwts(hub.db, hub.vault)).toBe(true);
});

it('accepts a proof once, for its host, identity and audience, and only from an active host', async () => {
  await joinNew(hub, 'web-7');
  const body = prove();
  const late = prove();
  for (const change of [{ audience: 'vault' }, { use: 'service/api' }, { host: 'web-7' }, { answer: late.answer }])
    expect(await codeOf(issue({ ...body, ...change }))).toBe('unauthenticated');
  expect([await codeOf(issue(body)), await codeOf(issue(body))]).toEqual(['done', 'unauthenticated']);
  await suspendHost(hub, 'api-1', operator);
  expect(await codeOf(issue(late))).toBe('unauthenticated');
});

it('refuses other identities, and a host without a certificate that could be revoked', async () => {
  for (const use of ['client', 'listener', 'service/api'] as const)
    expect(await codeOf(issue(prove(use)))).toBe('identity_not_assigned');
  expect(await codeOf(issue(prove('caller', await joinNew(hub, 'web-7'))))).toBe('jwt_svid_unavailable');
  expect(await hasIssuedJwts(hub.db, hub.vault)).toBe(false);
});
