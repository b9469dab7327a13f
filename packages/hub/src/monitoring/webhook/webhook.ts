/**
 * The background job that delivers each notification event to the webhook receivers at least once. Each round rereads
 * the webhook's configuration files, adds new events to the outbox (the stored queue of undelivered events), and starts
 * a delivery for each idle receiver. A receiver belongs to an owner, which is a team, or is the default receiver. Only
 * the leader among the hub's replicas delivers events.
 */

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
  /**
   * Runs one round, and returns the delay until the next one in milliseconds. It does not wait for the deliveries that
   * it starts, so a receiver that hangs delays no other. Throws if an earlier delivery hit a database error.
   */
  round(): Promise<number>;
  /** Resolves when the running deliveries have finished. */
  settled(): Promise<void>;
  /** Returns the hub's self-check for the webhook, which warns of failing receivers and configuration problems. */
  checks(): HubCheck[];
  /** Sends a test event, and resumes deliveries to each receiver that accepts it. */
  readonly test: TestWebhook;
}

type Owner = Receiver['owner'];

const FAILURES_IN_HINT = 3;

/** Creates the webhook job. `port` reads the configuration and sends the requests, and `signal` aborts them. */
export function createWebhook(
  hub: Using<'evidence' | 'keys' | 'replicas'>,
  port: WebhookPort,
  signal: AbortSignal,
): Webhook {
  const fillOutbox = createFillOutbox(hub, port.dashboardUrl);
  const senders = new Map<Owner, Sender>();
  const running = new Map<Owner, Promise<unknown>>();
  /** Database errors that occurred during deliveries. The next round throws the first one. */
  const errors: unknown[] = [];
  let problems: readonly string[] = [];

  /** Keeps one sender for each receiver. A receiver whose configuration changed gets a new sender, without backoff. */
  const syncSenders = (receivers: readonly Receiver[]): void => {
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
    // Find the idle receivers before reading the outbox. A delivery that finishes in between would otherwise be
    // repeated.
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
      syncSenders(fence === undefined ? [] : file.receivers);
      const earlier = errors.splice(0);
      if (fence !== undefined && hub.registry.isLoaded && hub.trust.problem === null)
        await startDeliveries(fence, file.receivers);
      if (earlier.length > 0) throw earlier[0];
      // A round visits every host of a running rotation, so the delay grows by one millisecond for each host.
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
