import { openOffer, sealReceipt } from '@rollcall/core/internal/adoption';
import type { Clock } from '@rollcall/core/ports';
import { seededRandom } from '@rollcall/core/testing';
import type { Pod, Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import { beforeEach, expect, it } from 'vitest';
import { isOwnPod } from '../kubernetes/endpoints.ts';
import { checksTokens } from '../token-files/desired-token-file.ts';
import { createAdoptions } from './adoptions.ts';
import { AnnotatedSecret } from './annotated-secret.ts';
import { type Adoption, toAnnotations, toTokenFile } from './annotations.ts';
import type { HubVerdict } from './hub-verdicts.ts';
import { isListRead } from './list-readers.ts';
import { createEventPace, MOST_EVENTS, REMIND_MS } from './pace-events.ts';
import { hasUnprobedServer } from './unprobed-servers.ts';

type Texts = Record<string, string>;
const TOKEN = 'the-token-that-the-shop-has-always-had';
const store = { secret: 'api', uri: 'kubernetes://shop/api' };
const random = seededRandom('adoption');
const ports = { random, clock: { now: () => 0, monotonic: () => 0 } as Clock };
const key = random(32);

let one: AnnotatedSecret;
beforeEach(() => {
  one = new AnnotatedSecret(ports, store.uri);
});

function secretWith(wish: Texts = {}, texts: Texts = { token: TOKEN }, name = 'api'): Secret {
  const data = Object.fromEntries(Object.entries(texts).map(([at, text]) => [at, btoa(text)]));
  return { metadata: { name, uid: '1', annotations: toAnnotations({ secret: 'api', ...wish }) }, data };
}
const see = (secret: Secret, hasServer = false): void => one.see({ secret, hasServer: () => hasServer });
const hear = (heard: Partial<HubVerdict> = {}): void =>
  one.hear({ ...store, verdict: 'allowed', isOutdated: false, notes: [], ...heard }, one.ask(key));

function adopt(secret: Secret, hasServer = false): Adoption {
  see(secret, hasServer);
  hear();
  const { offer = '' } = one.ask(key) ?? {};
  expect(openOffer(store, offer, key)).toEqual([TOKEN]);
  hear({ receipt: sealReceipt(offer, key, random) });
  return one.adoption as Adoption;
}

it.each<[Texts, Texts, Texts]>([
  [{}, { a: `${TOKEN}\r\n` }, { a: 'send' }],
  [{ send: 'a, b' }, { a: TOKEN, b: TOKEN, c: 'other' }, { a: 'send', b: 'send' }],
  [{ accept: 'b:comma' }, { a: TOKEN, b: TOKEN, c: 'other' }, { a: 'send', b: 'accept' }],
  [{ accept: 'b:space' }, { b: TOKEN, c: 'other' }, { b: 'accept' }],
  [{ accept: 'b:lines' }, { a: TOKEN }, { a: 'send', b: 'accept' }],
  [{ accept: 'b:json' }, { a: TOKEN, b: `[ "${TOKEN}" ]`, c: 'other' }, { a: 'send', b: 'accept' }],
])('finds the keys for %j in %j', (wish, texts, content) => {
  expect(adopt(secretWith(wish, texts)).layout.content).toEqual(content);
});

it.each<[string, Secret]>([
  ['Its keys are: a, b', secretWith({}, { a: TOKEN, b: 'other' })],
  ['no value in tokn', secretWith({ send: 'tokn' })],
  ['unknown annotation rollcall/acept', secretWith({ acept: 'a:comma' })],
  ['KEY:comma', secretWith({ accept: 'token' })],
  ['only the token', secretWith({}, { env: `A=${TOKEN}\nB=1` })],
  ['too many different tokens', secretWith({ accept: 'a:comma' }, { a: `${TOKEN},b,c` })],
  ['does not contain a JSON list', secretWith({ accept: 'token:json' })],
  ['immutable', { ...secretWith(), immutable: true }],
  ['does not contain a shared token', { ...secretWith(), type: 'kubernetes.io/service-account-token' }],
  ...['api.bank.svc/', 'http://192.0.2.1/', 'api@bank/', 'api:8080/'].map((probe): [string, Secret] => [
    'in this namespace',
    secretWith({ probe }),
  ]),
])('refuses, and says: %s', (text, secret) => {
  see(secret);
  expect(one.ask(key)).toBeUndefined();
  expect(one.notes()).toMatchObject([{ reason: 'AdoptionRefused', text: expect.stringContaining(text) }]);
  expect(JSON.stringify(one.notes())).not.toContain(TOKEN);
});

it('offers nothing without permission, and adopts nothing without a receipt for its own offer', () => {
  see(secretWith());
  hear({ verdict: 'forbidden' });
  expect(one.ask(key)).not.toHaveProperty('offer');
  hear();
  hear({ receipt: sealReceipt(one.ask(key)?.offer ?? '', random(32), random) });
  hear({ receipt: sealReceipt('earlier', key, random) });
  expect(one.adoption).toBeUndefined();
  expect(adopt(secretWith())).toBeDefined();
});

it.each<[string, string, Texts, boolean]>([
  ['api', 'POSTGRES_PASSWORD', {}, true],
  ['api', 'DB_PASS', {}, true],
  ['shop-mariadb', 'password', {}, true],
  ['api', 'SMTP_PASSWORD', { SMTP_USER: 'shop', SMTP_HOST: 'mail' }, true],
  ['api', 'password', { username: 'shop' }, false],
  ['shop-postgres', 'API_TOKEN', { POSTGRES_PASSWORD: 'other' }, false],
])('in %s, %s beside %j is a login: %s', (name, send, others, isLogin) => {
  see(secretWith({ send }, { [send]: TOKEN, ...others }, name));
  hear();
  expect(one.ask(key)?.isLogin ?? false).toBe(isLogin);
});

it('repeats a refused offer as soon as the hub has a value', () => {
  see(secretWith());
  hear({ verdict: 'empty' });
  hear({ verdict: 'empty', refusal: 'weak_secret' });
  hear({ verdict: 'empty' });
  expect(one.ask(key)).not.toHaveProperty('offer');
  hear({ verdict: 'allowed' });
  expect(one.ask(key)).toHaveProperty('offer');
});

it('keeps an adoption despite invalid annotations, a new key, a deletion and a restored hub', () => {
  const adopted = adopt(secretWith());
  see(secretWith({ send: 'typo' }));
  one.see(undefined);
  see(secretWith({}, { token: TOKEN, more: 'other' }));
  hear({ verdict: 'undecided' });
  expect(one.ask(key)).toEqual(store);
  hear({ verdict: 'empty' });
  expect(one.ask(key)).toHaveProperty('offer');
  expect(one.adoption).toEqual(adopted);
});

it('releases a Secret if its annotation is removed, but not if its token changes at the same time', () => {
  const bare = (token: string): Secret => ({ ...secretWith({}, { token }), metadata: { name: 'api', uid: '1' } });
  adopt(secretWith());
  one.notice(bare('retired'));
  see(bare(TOKEN));
  expect(one.hasLostAnnotations()).toBe(true);
  one.notice(secretWith({}, { token: 'rotated' }));
  see(bare('rotated'));
  expect(one.adoption).toBeUndefined();
});

it.each<[Texts, string, string[], boolean]>([
  [{ probe: 'api/' }, 'token', ['admin'], true],
  [{ probe: 'api/' }, 'token', ['admin', 'api'], false],
  [{ probe: 'api/' }, 'password', ['admin'], false],
  [{}, 'token', ['api'], true],
  [{}, 'token', [], false],
])('with %j, a pod that reads %s behind %j is unprobed: %s', (wish, read, services, isUnprobed) => {
  const containers = [{ name: 'app', env: [{ valueFrom: { secretKeyRef: { name: 'api', key: read } } }] }];
  const endpoints = [{ addresses: [], targetRef: { name: 'pod' } }];
  const slices = services.map((name) => ({
    metadata: { name, labels: { 'kubernetes.io/service-name': name } },
    addressType: 'IPv4',
    endpoints,
  }));
  expect(
    hasUnprobedServer(secretWith(wish), ['token'], [{ metadata: { name: 'pod' }, spec: { containers } }], slices),
  ).toBe(isUnprobed);
});

it('asks the hub again if the annotation specifies a different secret', () => {
  adopt(secretWith());
  see(secretWith({ secret: 'bank' }));
  expect([one.adoption, one.ask(key)]).toEqual([undefined, { ...store, secret: 'bank', wantsKey: true }]);
});

it.each<[Texts, boolean, boolean]>([
  [{}, true, true],
  [{}, false, false],
  [{ send: 'token' }, true, false],
])('with %j and a server (%s), needs a probe: %s', (wish, hasServer, needsProbe) => {
  expect(checksTokens(toTokenFile(adopt(secretWith(wish), hasServer), ''), undefined)).toBe(needsProbe);
});

it('probes only running pods of its namespace', () => {
  const { service } = toTokenFile(adopt(secretWith({ probe: 'bank:http/api' })), '');
  expect(service).toMatchObject({
    probeEndpoints: 'shop/bank:http',
    probeUrl: 'http://bank.shop.svc/api',
    isConfined: true,
  });
  const pod = (ip: string, phase: string, hostNetwork = false): Pod => ({
    metadata: { name: ip },
    spec: { containers: [], hostNetwork },
    status: { phase, podIPs: [{ ip }] },
  });
  const pods = [pod('own', 'Running'), pod('node', 'Running', true), pod('reused', 'Succeeded')];
  expect(['own', 'node', 'reused', 'foreign'].filter((address) => isOwnPod({ address }, pods))).toEqual(['own']);
});

it('reserves capacity for other namespaces, however many Secrets one namespace annotates', () => {
  const adoptions = createAdoptions(ports, { namespaces: ['shop', 'bank'], configured: () => [], remembered: [] });
  adoptions.see(
    'shop',
    Array.from({ length: 1_100 }, (_, n) => secretWith({}, undefined, `s${n}`)),
    () => false,
  );
  adoptions.see('bank', [secretWith()], () => false);
  expect(adoptions.reports.take().adoptions?.slice(499)).toMatchObject([
    { uri: 'kubernetes://shop/s499' },
    { uri: 'kubernetes://bank/api' },
  ]);
});

it('publishes a one-time event once and a warning only if it persists, and limits the number of events', () => {
  const pace = createEventPace();
  const at = (nowMs: number, ...keys: string[]): string[] => {
    const due = pace.due(
      keys.map((text) => ({ reason: '', text, key: text, ...(text === 'warning' && { warnAfterMs: 10 }) })),
      nowMs,
    );
    for (const note of due) pace.sent(note, nowMs);
    return due.map(({ text }) => text);
  };
  expect([0, 10, 20, REMIND_MS + 10].map((nowMs) => at(nowMs, 'news', 'warning'))).toEqual([
    ['news'],
    ['warning'],
    [],
    ['warning'],
  ]);
  expect(Array.from({ length: 200 }, (_, n) => at(3 * REMIND_MS, String(n))).flat()).toHaveLength(MOST_EVENTS);
});

it.each([
  [['token', 'list'], true],
  [['token'], false],
  [['list'], false],
  [[], false],
])('with a pod that reads %j, proves that readers have the list: %s', (keys, isProven) => {
  const env = keys.map((read) => ({ valueFrom: { secretKeyRef: { name: 'api', key: read } } }));
  expect(isListRead(adopt(secretWith({ accept: 'list:json' })), [{ containers: [{ name: 'app', env }] }])).toBe(
    isProven,
  );
});
