/**
 * Sends the hub's notifications to webhook receivers. One file lists the receivers' URLs, and an optional second file
 * contains the secrets for signing requests. The URLs are secrets too, so no error message contains one.
 */
import { createHmac } from 'node:crypto';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import {
  type Answer,
  NEEDS_SECRET,
  parseReceivers,
  parseRetryAfter,
  quoteResponse,
  type Receiver,
} from '@rollcall/core/internal/webhook';
import type { DashboardConfig, WebhookConfig } from '@rollcall/protocol';
import { HopError, outboundFetch } from '@rollcall/protocol/adapters/outbound';
import { readPrivateLines, readPrivateText } from './files.ts';

export interface WebhookRequest {
  readonly url: string;
  readonly body: string;
  /**
   * The message id. If it is set and a secret file is configured, the request is signed as Standard Webhooks specifies.
   */
  readonly id?: string;
}

export interface WebhookPort {
  /** The URL for links in messages. It is set only if configured, because recipients cannot open a loopback address. */
  readonly dashboardUrl?: string | undefined;
  /**
   * Reads both files, and returns the usable receivers, the first problem of the URL file, and the first problem of the
   * secret file. While the secret file is unusable, signed requests fail.
   */
  read(): {
    readonly receivers: readonly Receiver[];
    readonly problem?: RollcallError;
    readonly secretProblem?: RollcallError;
  };
  /** Posts a JSON body, with a timeout of 15 seconds. It never rejects: without a response, the `status` is `null`. */
  post(request: WebhookRequest, signal: AbortSignal): Promise<Answer>;
}

const TIMEOUT_MS = 15_000;
const ANSWER_BYTES = 1_048_576;
/** A signing secret: at least 24 bytes in base64, optionally with the prefix `whsec_`. */
const SECRET = /^(?:whsec_)?([A-Za-z0-9+/]{32,}={0,2})$/;

/**
 * Returns the webhook, or `undefined` if no URL file is configured. The files are read again at each use, so changes to
 * them need no restart.
 */
export function openWebhook(config: WebhookConfig & Pick<DashboardConfig, 'dashboardUrl'>): WebhookPort | undefined {
  const { webhookUrlFile: urlFile, webhookSecretFile: secretFile, dashboardUrl } = config;
  if (urlFile === undefined) return undefined;
  const read: WebhookPort['read'] = () => ({
    ...readReceivers(urlFile, secretFile !== undefined),
    ...checkSecrets(secretFile),
  });
  return { dashboardUrl, read, post: (request, signal) => post(request, secretFile, signal) };
}

/** Throws the first problem of the URL file or, if it has none, of the secret file. Does nothing without a webhook. */
export function assertUsable(port: WebhookPort | undefined): void {
  const { secretProblem, problem = secretProblem } = port?.read() ?? {};
  if (problem !== undefined) throw problem;
}

function checkSecrets(file: string | undefined): { readonly secretProblem?: RollcallError } {
  try {
    if (file !== undefined) readSecrets(file);
    return {};
  } catch (secretProblem) {
    if (isRollcallError(secretProblem)) return { secretProblem };
    throw secretProblem;
  }
}

function readReceivers(file: string, canSign: boolean): ReturnType<WebhookPort['read']> {
  try {
    const { receivers, problems } = parseReceivers(readPrivateLines(file).join('\n'), canSign);
    const [hint] = problems;
    if (hint === undefined) return { receivers };
    const problem = hint.endsWith(NEEDS_SECRET)
      ? new RollcallError('config_invalid', { problems: [`webhook_url_file: ${hint}`] })
      : new RollcallError('malformed_file', { file, hint });
    return { receivers, problem };
  } catch (problem) {
    if (isRollcallError(problem)) return { receivers: [], problem };
    throw problem;
  }
}

async function post(
  { url, body, id }: WebhookRequest,
  secretFile: string | undefined,
  signal: AbortSignal,
): Promise<Answer> {
  try {
    const signature = id === undefined || secretFile === undefined ? {} : sign(id, body, readSecrets(secretFile));
    const headers = { 'content-type': 'application/json', ...signature };
    const bounds = { signal, timeoutMs: TIMEOUT_MS, maxBytes: ANSWER_BYTES };
    const response = await outboundFetch(url, { method: 'POST', headers, body, ...bounds });
    return {
      status: response.status,
      detail: quoteResponse(await response.text(), url),
      retryAfterMs: parseRetryAfter(response.headers.get('retry-after'), Date.now()),
    };
  } catch (error) {
    return { status: null, detail: describeFailure(error) };
  }
}

function describeFailure(error: unknown): string {
  if (isRollcallError(error)) return `${error.code}: ${String(error.details['file'])}`;
  return error instanceof HopError ? error.message : String((error as { code?: string }).code ?? 'no response');
}

function sign(id: string, body: string, keys: readonly Uint8Array[]): Record<string, string> {
  const timestamp = String(Math.floor(Date.now() / 1_000));
  const macs = keys.map(
    (key) => `v1,${createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64')}`,
  );
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': macs.join(' ') };
}

/**
 * Returns all secrets in the file. A request has one signature per secret, so that receivers can move to a new secret
 * without a gap. Throws `malformed_file` for an invalid secret.
 */
function readSecrets(file: string): Uint8Array[] {
  return readPrivateText(file)
    .trim()
    .split(/\s+/)
    .map((line) => {
      const encoded = SECRET.exec(line)?.[1];
      if (encoded !== undefined) return Buffer.from(encoded, 'base64');
      const hint =
        'A webhook secret must be at least 24 bytes, encoded in base64. To create one, run: openssl rand -base64 32';
      throw new RollcallError('malformed_file', { file, hint });
    });
}
