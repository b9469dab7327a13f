/** The job that delivers each event at least once. Only the holder of the job lease sends. */

import { doubtFormat, queueOf, type Receiver, summarizeAnswer } from '@rollcall/core/internal/webhook';
import { limits } from '@rollcall/core/limits';
import type { HubCheck } from '@rollcall/core/rotation';
import type { WebhookPort } from '../../adapters/send-webhook.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Using } from '../../hub.ts';
import { describeSetupError } from '../health/setup-error.ts';
import { createFillOutbox } from './fill-outbox.ts';
import { sendTest } from './send-test.ts';
import { createSender, type Sender } from './sender.ts';
import type { TestWebhook } from './test-webhook.ts';

export interface Webhook {
  /** Starts deliveries without waiting for them, so a receiver that hangs delays no other. Returns the next delay. */
  round(): Promise<number>;
  /** Resolves when the running deliveries have ended. */
  settled(): Promise<void>;
  checks(): HubCheck[];
  readonly test: TestWebhook;
}

type Owner = Receiver['owner'];

const FAILURES_IN_HINT = 3;

export function createWebhook(
  hub: Using<'evidence' | 'keys' | 'replicas'>,
  port: WebhookPort,
  signal: AbortSignal,
): Webhook {
  const fillOutbox = createFillOutbox(hub, port.dashboardUrl);
  const senders = new Map<Owner, Sender>();
  const running = new Map<Owner, Promise<unknown>>();
  /** Errors of the database during deliveries. The next round reports them. */
  const errors: unknown[] = [];
  let problems: readonly string[] = [];

  /** A changed line gets a new sender, which has no backoff. */
  const keepSenders = (receivers: readonly Receiver[]): void => {
    const lines = new Set(receivers.map((receiver) => JSON.stringify(receiver)));
    for (const [owner, sender] of senders) {
      if (lines.has(JSON.stringify(sender.receiver))) continue;
      sender.close();
      senders.delete(owner);
    }
    for (const receiver of receivers.filter(({ owner }) => !senders.has(owner))) {
      senders.set(receiver.owner, createSender(hub, receiver, port, signal));
      const hint = doubtFormat(receiver);
      if (hint !== null) hub.log.warn('the webhook may have the wrong format; check webhook_url_file', { hint });
    }
  };

  const startDeliveries = async (fence: Fence, receivers: readonly Receiver[]): Promise<void> => {
    // Chosen before the outbox is read: a delivery that ends in between would otherwise be repeated.
    const idle = receivers.filter(({ owner }) => !running.has(owner));
    const pending = await fillOutbox(fence, receivers, (owner) => senders.get(owner)?.failure() !== undefined);
    for (const receiver of idle) {
      const delivery = senders
        .get(receiver.owner)
        ?.deliver(queueOf(receiver, receivers, pending), fence)
        .catch((error: unknown) => errors.push(error))
        .finally(() => running.delete(receiver.owner));
      if (delivery !== undefined) running.set(receiver.owner, delivery);
    }
  };

  return {
    async round() {
      const fence = hub.replicas.lead();
      const file = port.read();
      const found = describeFiles(file);
      for (const problem of found.filter((one) => !problems.includes(one)))
        hub.log.warn(
          'one of the webhook’s configuration files has a problem; fix it, and run `rollcall hub test-webhook`',
          { problem },
        );
      problems = found;
      keepSenders(fence === undefined ? [] : file.receivers);
      const earlier = errors.splice(0);
      if (fence !== undefined && hub.registry.isLoaded && hub.trust.problem === null)
        await startDeliveries(fence, file.receivers);
      if (earlier.length > 0) throw earlier[0];
      // A round visits every host of a running rotation, so it pauses one more millisecond for each.
      return Math.min(limits.storePollMs, hub.settings.heartbeatMs) + hub.registry.size;
    },
    async settled() {
      await Promise.all(running.values());
    },
    checks: () => [checkWebhook([...senders.values()], problems)],
    async test(only) {
      const tested = await sendTest(hub, port, only, signal);
      for (const { owner, ok } of tested.receivers) if (ok) senders.get(owner ?? undefined)?.resume();
      return tested;
    },
  };
}

function describeFiles({ problem, secretProblem }: ReturnType<WebhookPort['read']>): string[] {
  return Object.entries({ webhook_url_file: problem, webhook_secret_file: secretProblem }).flatMap(([key, error]) =>
    error === undefined ? [] : `Fix \`${key}\`: ${describeSetupError(error)}`,
  );
}

function checkWebhook(senders: readonly Sender[], problems: readonly string[]): HubCheck {
  const failures = senders.flatMap((sender) => {
    const failure = sender.failure();
    return failure === undefined ? [] : `${sender.receiver.owner ?? 'default receiver'}: ${summarizeAnswer(failure)}`;
  });
  const answers = failures.length === 0 ? '' : ` (${failures.slice(0, FAILURES_IN_HINT).join('; ')})`;
  const hint = [
    `The webhook failed${answers}.`,
    ...problems,
    'The hub retries each event for 3 days. Run `rollcall hub test-webhook`.',
  ].join(' ');
  return { code: 'webhook', ok: failures.length + problems.length === 0, hint, isWarning: true };
}
