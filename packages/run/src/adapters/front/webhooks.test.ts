/** Signed deliveries through the front. The makers' own libraries check them, and sign them where they can. */
import { createHmac, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { verifySlackRequest } from '@slack/bolt';
import { Webhook } from 'standardwebhooks';
import { Stripe } from 'stripe';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Token } from '../../plan.ts';
import { reservePort, startFront } from './front.fixture.ts';
import { TokenProxy } from './proxy.ts';

type Fields = Record<string, string>;

interface Maker {
  readonly header: string;
  sign(keys: readonly string[], seconds: number): Fields;
  /** Throws unless the delivery is valid. */
  verify(key: string, headers: Fields, body: string): unknown;
}

const BODY = '{"text": "Grüße ✓"}';
const createKey = (bytes: number): string => `whsec_${randomBytes(bytes).toString('base64')}`;
const [OLD, NEW] = [24, 32].map((bytes, at) => ({ version: at + 1, token: createKey(bytes) })) as [Token, Token];
const WRONG = createKey(24);
const now = (): number => Math.floor(Date.now() / 1_000);

const stripe: Maker = {
  header: 'Stripe-Signature',
  sign: (keys, timestamp) => ({
    'Stripe-Signature': keys
      .map((secret) => Stripe.webhooks.generateTestHeaderString({ payload: BODY, secret, timestamp }))
      .map((header, at) => (at === 0 ? header : header.replace(/^t=\d+,/, '')))
      .join(),
  }),
  verify: (key, headers, body) => Stripe.webhooks.constructEvent(body, headers['stripe-signature'] ?? '', key),
};

const slack: Maker = {
  header: 'X-Slack-Signature',
  sign: ([key = ''], seconds) => ({
    'X-Slack-Request-Timestamp': `${seconds}`,
    'X-Slack-Signature': `v0=${createHmac('sha256', key).update(`v0:${seconds}:${BODY}`).digest('hex')}`,
  }),
  verify: (signingSecret, { 'x-slack-signature': signature = '', 'x-slack-request-timestamp': seconds }, body) =>
    verifySlackRequest({
      signingSecret,
      body,
      headers: { 'x-slack-signature': signature, 'x-slack-request-timestamp': Number(seconds) },
    }),
};

const standard = (prefix: string, options?: { format: 'raw' }): Maker => ({
  header: `${prefix}-signature`,
  sign: (keys, seconds) => ({
    [`${prefix}-id`]: 'msg_1',
    [`${prefix}-timestamp`]: `${seconds}`,
    [`${prefix}-signature`]: keys
      .map((key) => new Webhook(key, options).sign('msg_1', new Date(seconds * 1_000), BODY))
      .join(' '),
  }),
  verify: (key, headers, body) =>
    new Webhook(key, options).verify(
      body,
      Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.replace(prefix, 'webhook'), value])),
    ),
});

/** The program refuses with 400, and the front with 401. */
async function start({ header, verify }: Maker, token: Token, sharesPort = false) {
  const port = await reservePort();
  const server = createServer((got, response) => {
    void text(got)
      .then((body) => verify(token.token, got.headers as Fields, body))
      .then(
        () => response.end(),
        () => response.writeHead(400).end(),
      );
  }).listen(port.to);
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { front, serve, claimed } = await startFront({ ports: [port], places: { hmacHeader: [header] }, sharesPort });
  front.poll({ accept: [NEW, OLD], disabled: [] });
  expect(await serve(token)).toBe('ready');
  const countUse = vi.spyOn(TokenProxy.prototype, 'countUse');
  onTestFinished(() => countUse.mockRestore());
  const deliver = async (headers: Fields, body = BODY): Promise<number> =>
    (await fetch(`http://${port.listen.text}/hook`, { method: 'POST', headers, body })).status;
  return { front, claimed, deliver, counted: () => countUse.mock.calls.map(([version]) => version) };
}

describe.each([
  ['Stripe', stripe],
  ['Slack', slack],
  ['Standard Webhooks', standard('webhook')],
  ['Standard Webhooks with the names of Svix', standard('svix')],
  ['Standard Webhooks with a raw key', standard('webhook', { format: 'raw' })],
])('a delivery in the form of %s', (_name, maker) => {
  it.each([OLD, NEW])('reaches a program with version $version under each accepted version', async (token) => {
    const { deliver, counted } = await start(maker, token);
    const statuses = [];
    for (const key of [OLD.token, NEW.token, WRONG]) statuses.push(await deliver(maker.sign([key], now())));
    expect([statuses, counted()]).toEqual([
      [200, 200, 401],
      [1, 2],
    ]);
  });

  it('is not signed anew with another body, timestamp or id', async () => {
    const { deliver } = await start(maker, NEW);
    const seconds = now();
    const signed = maker.sign([OLD.token], seconds);
    const changed = (from: string, to: string) => JSON.parse(JSON.stringify(signed).replace(from, to)) as Fields;
    expect(await deliver(signed, `${BODY} `)).toBe(401);
    expect(await deliver(changed(`${seconds}`, `${seconds + 1}`))).toBe(401);
    expect(await deliver(changed('msg_1', 'msg_2'))).toBe(JSON.stringify(signed).includes('msg_1') ? 401 : 200);
    expect(await deliver(signed)).toBe(200);
  });

  it('is neither a use nor a fault of the program if that refuses it as too old', async () => {
    const { deliver, counted, claimed } = await start(maker, NEW);
    for (let count = 0; count < 5; count += 1) expect(await deliver(maker.sign([OLD.token], now() - 400))).toBe(400);
    expect([counted(), claimed()]).toEqual([[], []]);
  });

  it.each([
    [false, 401],
    [true, 400],
  ])('fails with a disabled version that the program still has (shared port: %s)', async (sharesPort, status) => {
    const { deliver, front } = await start(maker, OLD, sharesPort);
    front.poll({ accept: [NEW], disabled: [] });
    expect(await deliver(maker.sign([OLD.token], now()))).toBe(status);
    expect(await deliver(maker.sign([NEW.token], now()))).toBe(200);
  });
});

describe.each([
  ['Stripe', stripe],
  ['Standard Webhooks', standard('webhook')],
])('several signatures in the form of %s', (_name, maker) => {
  it.each([OLD, NEW])('count only for version $version if the program has that', async (token) => {
    const { deliver, counted } = await start(maker, token);
    expect([await deliver(maker.sign([OLD.token, NEW.token], now())), counted()]).toEqual([200, [token.version]]);
  });

  it('pass if one has an accepted version', async () => {
    const { deliver, counted, front } = await start(maker, OLD);
    front.poll({ accept: [NEW], disabled: [] });
    expect([await deliver(maker.sign([WRONG, OLD.token, NEW.token], now())), counted()]).toEqual([200, [2]]);
  });

  it('are all checked, however many there are', async () => {
    const { deliver, front } = await start(maker, OLD, true);
    const others = Array.from({ length: 99 }, () => createKey(24));
    front.poll({ accept: [NEW], disabled: [] });
    expect(await deliver(maker.sign([...others, NEW.token], now()))).toBe(200);
    expect(await deliver(maker.sign([...others, OLD.token], now()))).toBe(400);
  });
});

describe("Slack's unsigned test of the certificate", () => {
  const FORM = { 'Content-Type': 'application/x-www-form-urlencoded' };
  const CHECK = 'ssl_check=1&token=verification';

  // The program would answer 400 to any of these requests.
  it('is answered by the front, and opens no way to the program', async () => {
    const { deliver, counted } = await start(slack, NEW);
    const bodies = [CHECK, `${CHECK}&command=/deploy`, 'ssl_check=10', 'command=/deploy'];
    const statuses = [];
    for (const body of bodies) statuses.push(await deliver(FORM, body));
    expect([statuses, counted()]).toEqual([[200, 200, 401, 401], []]);
  });

  it('is refused for another sender, and left to a program that shares its port', async () => {
    expect(await (await start(stripe, NEW)).deliver(FORM, CHECK)).toBe(401);
    expect(await (await start(slack, NEW, true)).deliver(FORM, CHECK)).toBe(400);
  });
});
