/** The webhook's real files and requests, against stand-ins on loopback. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { ChatFormat } from '@rollcall/core/internal/webhook';
import { Webhook as Verifier } from 'standardwebhooks';
import { beforeEach, describe, expect, it } from 'vitest';
import { assertUsable, openWebhook, type WebhookPort } from '../../adapters/send-webhook.ts';
import { codeOf, createTestHub, type TestHub } from '../../hub.fixture.ts';
import { chatTools, type Outcome } from './chat-tools.fixture.ts';
import { createEvent, toRequest } from './events.ts';
import { toNames } from './notices.ts';
import { sendTest } from './send-test.ts';

const { signal } = new AbortController();
const DASHBOARD = 'https://rollcall.example.org';
const COMMAND = 'rollcall rotation status r-1';
const keys = ['A'.repeat(32), `whsec_${'B'.repeat(32)}`];
let hub: TestHub;
let origin: string;
let last: Outcome & { body: string; headers: Record<string, string> };

beforeEach(async () => {
  hub = await createTestHub();
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { pathname, searchParams } = new URL(request.url ?? '', origin);
      const tool = new Map(Object.entries(chatTools)).get(pathname.slice(1));
      last = {
        ...(tool?.(body, searchParams) ?? { status: 404 }),
        body,
        headers: request.headers as Record<string, string>,
      };
      return response.writeHead(last.status, { 'retry-after': '7' }).end(tool ? 'ok' : `Cannot\nPOST ${request.url}`);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return async () => {
    server.close();
    await hub.close();
  };
});

function open(lines: string, canSign = false): WebhookPort {
  const webhookUrlFile = `${hub.file}.url`;
  const webhookSecretFile = `${hub.file}.secret`;
  writeFileSync(webhookUrlFile, lines, { mode: 0o600 });
  writeFileSync(webhookSecretFile, keys.join('\n'), { mode: 0o600 });
  return openWebhook({ webhookUrlFile, ...(canSign && { webhookSecretFile }) }) ?? expect.fail();
}

async function send(port: WebhookPort, names: string[], owner?: string): Promise<typeof last> {
  const notice = {
    type: 'rotation.ended',
    text: `Blocked: ${toNames(names)}. See \`${COMMAND}\`.`,
    data: { rotation: 'r-1' },
  } as const;
  await port.post(
    toRequest(port.read().receivers[0] ?? expect.fail(), createEvent(hub, notice, owner, DASHBOARD)),
    signal,
  );
  return last;
}

describe.each(Object.keys(chatTools) as ChatFormat[])('%s', (format) => {
  const markup = '` <!channel> <users/all> @everyone *bold* [a](https://evil.com) www.evil.com';

  it.each([
    ['plain names', ['web-1'], 'Zoë'],
    ['markup', [`web-1 ${markup}`, ''], markup],
    ['long names', [1, 2, 3, 4, 5].map((n) => `web-${n} ${'x'.repeat(9_000)}`), '😀'.repeat(100)],
  ])('shows an event with %s, and links only to the dashboard', async (_, names, owner) => {
    const { shown, active, headers } = await send(open(`${format} ${origin}/${format}`), names, owner);
    expect(shown).toMatch(new RegExp(`web-1.*${COMMAND}.*Owner`));
    expect(active).toEqual([expect.stringContaining(`${DASHBOARD}/#/rotations/r-1`)]);
    expect(headers).not.toHaveProperty('webhook-signature');
  });

  it('loses the standard body, or links to a caller’s domain', async () => {
    const { active } = await send(open(`${origin}/${format}`, true), ['evil.com']);
    expect(active).toEqual(format === 'slack' ? ['evil.com'] : undefined);
  });
});

it('signs so that the library of Standard Webhooks accepts each secret, and no other secret or body', async () => {
  const { body, headers } = await send(open(origin, true), ['web-1'], 'Zoë');
  for (const key of keys) {
    expect(new Verifier(key).verify(body, headers)).toMatchObject({ type: 'rotation.ended', data: { owner: 'Zoë' } });
    expect(() => new Verifier(key).verify(`${body} `, headers)).toThrow('signature');
  }
  expect(() => new Verifier('C'.repeat(32)).verify(body, headers)).toThrow('signature');
});

it('needs a secret only for the standard body', async () => {
  expect([
    await codeOf(() => assertUsable(open(origin))),
    await codeOf(() => assertUsable(open(`slack ${origin}`))),
  ]).toEqual(['config_invalid', 'done']);
});

it('passes Retry-After on', async () => {
  expect(await open(origin, true).post({ url: origin, body: '{}' }, signal)).toMatchObject({ retryAfterMs: 7_000 });
});

it('tests each receiver, and quotes its answer without the URL', async () => {
  const port = open(`\ufeffslack ${origin}/slack\r\nweb: discord ${origin}/private?sig=hidden%2Fvalue\r\n`);
  const { receivers } = await sendTest(hub, port, undefined, signal);
  expect(receivers).toMatchObject([
    { owner: null, format: 'slack', ok: true, status: 200, detail: 'ok' },
    { owner: 'web', ok: false, status: 404, detail: expect.stringContaining('Cannot POST') },
  ]);
  expect(JSON.stringify(receivers)).not.toMatch(/private|hidden|value/);
  expect(await sendTest(hub, port, 'db', signal)).toMatchObject({
    receivers: [{ owner: null }],
    ownersWithoutReceiver: ['db'],
  });
  writeFileSync(`${hub.file}.url`, '\n\nslack');
  await expect(sendTest(hub, port, 'db', signal)).rejects.toMatchObject({
    code: 'malformed_file',
    details: { hint: expect.stringContaining('Line 3') },
  });
});
