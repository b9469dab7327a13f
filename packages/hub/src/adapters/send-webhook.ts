/** Reads the webhook's files, and posts to its receivers. Their URLs are secrets, so no error contains one. */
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
  /** With an id, the request is signed as Standard Webhooks specifies. */
  readonly id?: string;
}

export interface WebhookPort {
  /** Only a configured one: the readers of a message cannot open the hub's loopback address. */
  readonly dashboardUrl?: string | undefined;
  /** The usable receivers, and the first problem of each file. Without its secret, a signed request fails. */
  read(): {
    readonly receivers: readonly Receiver[];
    readonly problem?: RollcallError;
    readonly secretProblem?: RollcallError;
  };
  /** Never rejects. */
  post(request: WebhookRequest, signal: AbortSignal): Promise<Answer>;
}

const TIMEOUT_MS = 15_000;
const ANSWER_BYTES = 1_048_576;
/** At least 24 bytes. */
const SECRET = /^(?:whsec_)?([A-Za-z0-9+/]{32,}={0,2})$/;

/** Returns `undefined` without a webhook. Reads both files at each use. */
export function openWebhook(config: WebhookConfig & Pick<DashboardConfig, 'dashboardUrl'>): WebhookPort | undefined {
  const { webhookUrlFile: urlFile, webhookSecretFile: secretFile, dashboardUrl } = config;
  if (urlFile === undefined) return undefined;
  const read: WebhookPort['read'] = () => ({
    ...readReceivers(urlFile, secretFile !== undefined),
    ...checkSecrets(secretFile),
  });
  return { dashboardUrl, read, post: (request, signal) => post(request, secretFile, signal) };
}

/** Throws the first problem of the webhook's files. */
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

/** One signature for each line, so that receivers can move to a new secret without a gap. */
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
