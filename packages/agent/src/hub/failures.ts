/** Classifies failed requests and computes the retry delay. All failures use the same backoff. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { backoffMs } from '@rollcall/core/liveness';
import type { TransportAnswer } from '@rollcall/core/ports';
import type { AgentRoute, Moment } from '../state/agent-state.ts';

/** Returns the error code for a response other than 200. */
export function failureOf(route: AgentRoute, answer: TransportAnswer): ErrorCode {
  const { status } = answer;
  if (status === 401) return refusals[route] ?? 'unauthenticated';
  const code = statedCode(answer) ?? byStatus[status] ?? (status >= 500 ? 'unavailable' : 'hub_answer_unusable');
  return status >= 500 && !aboutTheHub.has(code) ? 'hub_failed' : code;
}

export function isBodyRejected(answer: TransportAnswer | undefined): boolean {
  return answer?.status === 400 || answer?.status === 413;
}

/** For the log: the status, and the path of the field that the hub rejected. Never the field's value. */
export function describeAnswer(answer: TransportAnswer): string {
  const at = readProblem(answer, rejectedField);
  return `status ${answer.status}${at === undefined ? '' : ` at ${at}`}`;
}

const rejectedField = decode.field('details', decode.field('at', decode.matching(/^\/[\w./-]*$/, 201)));

/** The delay after `failures` consecutive failures: at least a second, and honoring `Retry-After` up to the cap. */
export function waitMs(failures: number, answer: TransportAnswer | undefined, now: Moment): number {
  const ownMs = backoffMs(Math.max(0, failures - 1), now.random);
  const askedMs = answer === undefined ? undefined : retryAfterMs(answer.headers['retry-after'], now.wallMs);
  return Math.max(ownMs, Math.min(askedMs ?? 0, limits.backoffMaxMs));
}

/** Parses seconds or a date (RFC 9110 §10.2.3). Ignores any other value. */
export function retryAfterMs(text: string | undefined, wallMs: number): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d{1,9}$/.test(text)) return Number(text) * 1_000;
  const at = HTTP_DATE.test(text) ? Date.parse(text) : Number.NaN;
  return Number.isNaN(at) ? undefined : Math.max(0, at - wallMs);
}

/** IMF-fixdate, the only format that senders may use. */
const HTTP_DATE = /^[A-Z][a-z]{2}, \d{2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} GMT$/;

/** Every 401 looks the same, so the route determines the error code. */
const refusals: Readonly<Partial<Record<AgentRoute, ErrorCode>>> = {
  join: 'join_refused',
  certificate: 'certificate_refused',
};

/** Server errors whose messages name the hub. Any other, such as `disk_full`, would read as a problem of this host. */
const aboutTheHub: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'unavailable',
  'unusable_authority',
  'kms_unavailable',
  'kms_refused',
  'hub_time_jumped',
  'trust_unconfirmed',
]);

const byStatus: Readonly<Record<number, ErrorCode>> = {
  403: 'host_mismatch',
  404: 'not_found',
  413: 'too_large',
  429: 'too_many_requests',
};

/** Returns the code of a problem document (RFC 9457), if the code is known and matches the status. */
function statedCode(answer: TransportAnswer): ErrorCode | undefined {
  const code = readProblem(answer, decode.field('code', decode.unchecked));
  const isOurs = typeof code === 'string' && Object.hasOwn(errorTable, code);
  return isOurs && errorTable[code as ErrorCode].status === answer.status ? (code as ErrorCode) : undefined;
}

function readProblem<T>({ body }: TransportAnswer, decoder: decode.Decoder<T>): T | undefined {
  if (body.length > limits.heartbeatBodyBytes) return undefined;
  try {
    return decoder(parseJson(body), 'problem');
  } catch {
    return undefined; // probably a proxy's error page, so use the status
  }
}
