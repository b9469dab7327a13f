/** The jobs that wait for other systems: the KMS, the webhook, Kubernetes, and parts that did not start. Their failures never make the hub unready. */

import { retryJob } from '@rollcall/core/liveness';
import type { HubCheck } from '@rollcall/core/rotation';
import type { WebhookPort } from '../adapters/send-webhook.ts';
import type { WrappedKek } from '../adapters/wrapped-kek.ts';
import type { Hub } from '../hub.ts';
import { watchKms } from '../keys/kms/watch-kms.ts';
import { createWebhook } from '../monitoring/webhook/webhook.ts';
import type { ChartJob } from '../operations/chart/follow-chart.ts';
import { describeJobFailure } from './job-failure.ts';

export interface OutboundJobs {
  checks(): HubCheck[];
  /** Resolves after the current rounds. */
  stop(): Promise<void>;
}

export function runOutboundJobs(
  hub: Hub,
  wrapped: WrappedKek | undefined,
  port: WebhookPort | undefined,
  others: Readonly<Record<string, Pick<ChartJob, 'round' | 'checks'>>>,
): OutboundJobs {
  const stopping = new AbortController();
  const { signal } = stopping;
  const webhook = port && createWebhook(hub, port, signal);
  hub.testWebhook = webhook?.test;
  const jobs = Object.entries({
    kms: watchKms(hub, wrapped),
    ...(webhook && { webhook }),
    ...others,
  });
  const loops = jobs.map(async ([name, job]) => {
    for (let failures = 0; !signal.aborted; ) {
      try {
        await hub.clock.sleep(await job.round(), signal);
        failures = 0;
      } catch (error) {
        failures += 1;
        const { waitMs, isLogged } = retryJob(failures);
        const fields = { job: name, ...describeJobFailure(error), failures };
        if (isLogged) hub.log.error('a job failed; the hub retries; if it repeats, run `rollcall hub status`', fields);
        await hub.clock.sleep(waitMs, signal);
      }
    }
  });
  return {
    checks: () => jobs.flatMap(([, job]) => job.checks()),
    async stop() {
      stopping.abort();
      await Promise.all(loops);
      await webhook?.settled();
    },
  };
}
