import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const good = { owner: null, format: 'slack', ok: true, status: 200, detail: 'ok', hint: null };
const bad = { owner: 'web', format: 'discord', ok: false, status: 404, detail: 'Unknown Webhook', hint: 'Check it.' };

it.each([
  [[good], /\(default\) +slack +accepted +200\n\n.*receiver: db/, /^$/],
  [[good, bad], /web +discord +FAILED +404\n +Unknown Webhook\n +Check it/, /webhook_failed/],
])('shows each answer, and fails only with a receiver: %#', async (receivers, output, error) => {
  const answers = { testWebhook: { receivers, ownersWithoutReceiver: ['db'] } };
  const { stdout, stderr } = await transcript(['hub', 'test-webhook'], { answers });
  expect(stdout).toMatch(output);
  expect(stderr).toMatch(error);
});
