/** Serves the admission webhook. It needs only the API server. */
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { RollcallError } from '@rollcall/core/errors';
import type { Clock } from '@rollcall/core/ports';
import { connectKubernetes } from '@rollcall/platforms/adapters/kubernetes';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import { causeOf } from '../../state/files-on-disk.ts';
import { type AdmissionRequest, isNotWrapped, type Reviewer, review } from '../../webhook/review.ts';
import { readBody } from '../sockets/read-body.ts';
import { keepCertificate, type WebhookName } from './keep-certificate.ts';
import { readSurroundings } from './read-surroundings.ts';

export interface WebhookOptions extends WebhookName, Omit<Reviewer, 'readSurroundings'> {
  readonly listen: { readonly host?: string | undefined; readonly port: number };
  readonly clock: Clock;
  readonly log: (line: string) => void;
}

/** The API server takes objects of 3 MiB, and an update has two. */
const BODY_BYTES = 7 * 2 ** 20;
const CHECK_MS = 5_000;
/** Until the Service no longer leads to a deleted pod. */
const DRAIN_MS = 10_000;
const IDLE_MS = 30_000;
/** `kubectl apply` of a directory can create a workload just before its Secret or Service. */
const LOOK_AGAIN_MS = 1_000;

/** Resolves after `signal`, once requests have ended. Rejects with `admission_listen_failed`. */
export async function runWebhook(options: WebhookOptions, signal: AbortSignal): Promise<void> {
  const { clock, log } = options;
  const cluster = connectKubernetes(process.env);
  const reviewer: Reviewer = { ...options, readSurroundings: (...where) => readSurroundings(cluster, ...where) };
  let isTrusted = false;
  const server = createServer((request, response) => {
    // The API server would skip the webhook for a request on a connection that is just closing.
    response.shouldKeepAlive = false;
    if (request.method === 'POST') void answer(request, response, reviewer, options);
    else response.writeHead(isTrusted ? 200 : 503).end();
  }).setTimeout(IDLE_MS);
  await once(server.listen(options.listen), 'listening').catch((error: unknown) => {
    throw new RollcallError('admission_listen_failed', { cause: causeOf(error) });
  });

  let said = '';
  while (!signal.aborted) {
    let state = 'The API server trusts the webhook.';
    let hasRead = false;
    const serve = (pair: object): void => {
      hasRead = true;
      server.setSecureContext(pair);
    };
    try {
      await keepCertificate(cluster, options, serve, signal);
      isTrusted = true;
    } catch (error) {
      // A failed read changes nothing about the trust, and a conflict means that another replica was faster.
      if (hasRead && !isPlatformError(error, 'conflict')) isTrusted = false;
      state = `The webhook cannot check or publish its certificate: ${isPlatformError(error) ? error.message : causeOf(error)}`;
    }
    if (state !== said && !signal.aborted) log(state);
    said = state;
    await clock.sleep(CHECK_MS, signal);
  }
  await clock.sleep(DRAIN_MS);
  await once(server.close(), 'close');
}

async function answer(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  reviewer: Reviewer,
  { clock, log }: WebhookOptions,
): Promise<void> {
  try {
    const body = Buffer.from(await readBody(incoming, BODY_BYTES));
    const { request } = JSON.parse(body.toString()) as { request: AdmissionRequest };
    let { patch, warnings } = await review(request, reviewer);
    if (request.kind.kind === 'Pod' && isNotWrapped({ patch, warnings })) {
      await clock.sleep(LOOK_AGAIN_MS);
      ({ patch, warnings } = await review(request, reviewer));
    }
    const change = { patchType: 'JSONPatch', patch: Buffer.from(JSON.stringify(patch)).toString('base64') };
    const response = { uid: request.uid, allowed: true, warnings, ...(patch.length > 0 && change) };
    outgoing.setHeader('Content-Type', 'application/json');
    outgoing.end(JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response }));
  } catch (error) {
    // The error's message could quote the body.
    log(`The webhook could not review a request: ${(error as Error).name}`);
    outgoing.writeHead(400).end();
  }
}
