/** Schedules, the webhook and archives of the audit log, with a real hub and a real agent. */

import { createHmac, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { AuditCheckpointAnswer, Calendar } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { succeed } from './harness/operations.ts';
import { useFleet } from './harness/use-fleet.ts';
import { whileBlocked } from './harness/wait-until.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });

it('starts a scheduled rotation, and tells the webhook when it needs a person and when it ends', {
  timeout: 240_000,
}, async () => {
  const at = fleet();
  const secret = randomBytes(32);
  const events: { isSigned: boolean; type: string; text: string; data: { reason?: string } }[] = [];
  const receiver = createServer((request, response) => {
    void text(request).then((body) => {
      const { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': signatures } = request.headers;
      const expected = createHmac('sha256', secret).update([id, timestamp, body].join('.')).digest('base64');
      events.push({ ...JSON.parse(body), isSigned: String(signatures).split(' ').includes(`v1,${expected}`) });
      return response.end();
    });
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void receiver.close());
  await at.ask('POST', '/v1/secrets', { name: 'token', usedBy: ['all'] });
  const schedule = ['rotation', 'start', 'token', '--schedule', '* * * * *'];
  expect((await at.rollcall(...schedule, '--reason', 'leak')).stderr).toContain('cannot be combined');
  const agent = await at.joinAgent('web-1');
  onTestFinished(async () => void (await agent.kill('SIGTERM')));
  expect(await succeed(at, ...schedule)).toMatch(/Rotations.*token.*scheduled/s);
  await expect(at.ask('POST', '/v1/webhook/test', {})).rejects.toThrow('webhook_off');
  await at.hub().kill('SIGTERM');
  const url = at.write('url', `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/private-path\r\n`);
  const secrets = at.write('secret', `${randomBytes(32).toString('base64')}\r\nwhsec_${secret.toString('base64')}\r\n`);
  await at.startHub('--webhook-url-file', url, '--webhook-secret-file', secrets);
  expect(await succeed(at, 'hub', 'test-webhook')).toMatch(/standard +accepted +200/);
  expect(events.map(({ type }) => type)).toContain('webhook.test');

  const ready = await at.waitUntil('the rotation waits', () => events.find(({ data }) => data.reason === 'ready'), {
    withinMs: 180_000,
  });
  expect(ready.text).toContain('The rotation of token, in phase observe, is waiting for an operator');
  expect((await at.rollcall('rotation', 'unschedule', 'token', '--json')).json<Calendar>()).toEqual({ schedules: [] });
  await at.waitUntil('the rotation advances', () => at.ask('POST', '/v1/rotations/token/advance', {}), whileBlocked);
  await at.waitUntil('the end is announced', () => events.some(({ type }) => type === 'rotation.ended'));
  expect(events.filter(({ isSigned }) => !isSigned)).toEqual([]);
  expect(at.hub().stderr()).not.toContain('private-path');
});

it('archives the audit log twice while a host is off, and the host finds nothing wrong', async () => {
  const at = fleet();
  const sizeAtHost = async () => (await at.agentStatus('late')).audit?.size ?? 0;
  const agent = await at.joinAgent('late');
  await at.waitUntil('the host has an audit checkpoint', async () => (await sizeAtHost()) > 0);
  const status = at.write('late.json', JSON.stringify(await at.agentStatus('late')));
  await agent.kill('SIGTERM');
  const first = join(at.dir, 'first.jsonl');
  const second = join(at.dir, 'second.jsonl');
  const archive = (file: string) => at.rollcall('audit', 'archive', file, '--before', '0s');
  await at.addHost('new-1');
  expect((await archive(first)).stdout).toMatch(/^Moved \d+ records \(1 to/);
  await at.addHost('new-2');
  expect((await archive(first)).stderr).toContain('file_unwritable');
  await archive(second);
  expect(readFileSync(second, 'utf8')).toContain('new-2');
  expect(await at.ask('GET', '/v1/audit?action=host')).toMatchObject({ records: [] });

  const live = at.write('live.jsonl', (await at.rollcall('audit', 'export')).stdout);
  const verify = ['audit', 'verify', live, status, '--hub-root-file', at.files.hubRoot, '--archive', first];
  const { size } = await at.ask<AuditCheckpointAnswer>('GET', '/v1/audit/checkpoint');
  expect(await succeed(at, ...verify, second)).toContain('match the audit checkpoints of 1 host');
  expect((await at.rollcall(...verify)).stderr).toContain('audit_export_invalid');
  at.startAgent('late');
  await at.waitUntil('the host has verified the proof', async () => (await sizeAtHost()) >= size);
  expect((await at.agentStatus('late')).audit?.alarm ?? null).toBeNull();
});
