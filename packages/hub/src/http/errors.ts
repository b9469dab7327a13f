/**
 * Converts errors into the hub's HTTP responses. All authentication failures get an identical response, so that it
 * reveals nothing about the cause. Other errors become problem documents (RFC 9457).
 */

import { type ErrorCode, errorTable, RollcallError } from '@rollcall/core/errors';
import type { Log } from '@rollcall/core/ports';
import { type Problem, unauthenticatedBody } from '@rollcall/protocol';
import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify';
import { findDatabaseFailure } from '../database/failures.ts';
import { lingerOnClose } from './connections.ts';
import { type Names, namedHint, readRequestedNames } from './named-hint.ts';

/** Maps Fastify error codes to Rollcall's. */
const fastifyCodes: Readonly<Record<string, ErrorCode>> = {
  FST_ERR_CTP_BODY_TOO_LARGE: 'too_large',
  FST_ERR_CTP_INVALID_MEDIA_TYPE: 'unsupported_media_type',
  FST_ERR_CTP_INVALID_CONTENT_LENGTH: 'malformed_request',
  FST_ERR_CTP_EMPTY_JSON_BODY: 'malformed_request',
  FST_ERR_CTP_INVALID_JSON_BODY: 'malformed_json',
  FST_ERR_VALIDATION: 'malformed_request',
  FST_ERR_NOT_FOUND: 'not_found',
};

/** An answer that Fastify or the bare HTTP server can send. */
export interface ErrorAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/**
 * Returns the response for any thrown value. An unexpected error is logged and answered as `internal`. Database
 * failures are logged too. `requested` contains the names from the request, for use in the hint.
 */
export function toErrorAnswer(
  log: Log,
  error: unknown,
  at: { readonly requestId: string; readonly route: string },
  requested?: Names,
): ErrorAnswer {
  const known = toRollcallError(error);
  if (known.code === 'unauthenticated') return unauthenticatedAnswer;
  if (known.code === 'internal')
    log.error('a request failed with an unexpected error; report this as a bug', {
      ...at,
      error: describeWithoutMessage(error),
    });
  if (findDatabaseFailure(known.details['because']) !== undefined)
    log.error('the database failed; run `rollcall hub status`', { ...at, ...known.details });
  return {
    status: known.row.status,
    headers: {
      'content-type': 'application/problem+json; charset=utf-8',
      ...(known.row.retryable ? { 'retry-after': String(known.details['retryAfterSeconds'] ?? 1) } : {}),
      // Close the connection, because the hub does not read the rest of the request.
      ...(known.code === 'too_large' ? { connection: 'close' } : {}),
    },
    body: JSON.stringify(toProblem(known, at.requestId, requested)),
  };
}

/** Sends the response of `toErrorAnswer` through Fastify. */
export function answerError(log: Log, error: unknown, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const at = { requestId: request.id, route: request.routeOptions.url ?? '' };
  const { status, headers, body } = toErrorAnswer(log, error, at, readRequestedNames(request));
  if (headers['connection'] === 'close') lingerOnClose(request.raw.socket);
  return reply.code(status).headers(headers).send(body);
}

/** The same status, headers and body for every failure (the uniform refusal guarantee). */
const unauthenticatedAnswer: ErrorAnswer = {
  status: errorTable.unauthenticated.status,
  headers: { 'content-type': 'application/json; charset=utf-8' },
  body: unauthenticatedBody,
};

/** Returns the problem document for an error, including its code, its details and a hint about what to do next. */
export function toProblem(error: RollcallError, requestId: string, requested?: Names): Problem {
  const { status, text } = error.row;
  return {
    type: 'about:blank',
    title: text,
    status,
    code: error.code,
    hint: namedHint(error, requested),
    details: { ...error.details },
    requestId,
  };
}

function toRollcallError(error: unknown): RollcallError {
  if (error instanceof RollcallError) return error;
  const { code, validation, statusCode = 500 } = error as FastifyError;
  // Report the location and the expected value, but never echo the input.
  const first = validation?.[0];
  const details = first === undefined ? {} : { at: first.instancePath || '/', expected: first.message ?? '' };
  const failure = findDatabaseFailure(code);
  if (failure === 'full') return new RollcallError('disk_full', {}, { cause: error });
  if (failure === 'unavailable') return new RollcallError('unavailable', { because: code }, { cause: error });
  // Fastify's other 4xx errors, such as an aborted upload, are client errors.
  const otherwise = statusCode >= 400 && statusCode < 500 ? 'malformed_request' : 'internal';
  return new RollcallError(fastifyCodes[code] ?? otherwise, details, { cause: error });
}

/**
 * Describes an error for the log by its name, its code and its first six stack frames. Omits the message, which may
 * contain a secret, even in a line that looks like a stack frame.
 */
export function describeWithoutMessage(error: unknown): string {
  if (!(error instanceof Error)) return typeof error;
  const { name, code = '', message, stack = '' } = error as NodeJS.ErrnoException;
  const lines = stack.split('\n').slice(message.split('\n').length);
  const frames = lines.map((line) => line.trim()).filter((line) => line.startsWith('at '));
  return [`${name} ${code}`.trim(), ...frames.slice(0, 6)].join(' | ');
}
