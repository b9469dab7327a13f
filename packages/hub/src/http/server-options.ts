/** Options that every HTTP listener of the hub shares. */

import { constants } from 'node:crypto';
import type { Server } from 'node:http';
import type { Server as TlsServer } from 'node:tls';
import { AjvCompiler, type BuildCompilerFromPool } from '@fastify/ajv-compiler';
import { limits } from '@rollcall/core/limits';
import { closeWithStatus } from '@rollcall/protocol';
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { answerError } from './errors.ts';

/**
 * Node keeps idle connections open for only 5 s by default, so that every heartbeat would need a new handshake. By
 * default, it also checks timeouts too rarely to stop slow senders.
 */
export const httpOptions = {
  maxHeaderSize: limits.headerBytes,
  headersTimeout: limits.headersTimeoutMs,
  requestTimeout: limits.requestTimeoutMs,
  keepAliveTimeout: limits.keepAliveMs,
  connectionsCheckingInterval: limits.connectionsCheckingMs,
} as const;

/** By default, an unfinished handshake may hold a connection for two minutes. */
export const tlsOptions = {
  ...httpOptions,
  minVersion: 'TLSv1.3',
  handshakeTimeout: limits.handshakeTimeoutMs,
  // A resumed session has no peer certificate to check, and saves almost nothing.
  secureOptions: constants.SSL_OP_NO_TICKET,
  // Never the system's roots.
  ca: [] as string[],
} as const;

/**
 * The handshake succeeds with any client certificate or none, so that a host with an expired one can still renew it.
 * `authenticate` judges the certificate for each request.
 */
export const fleetTlsOptions = { ...tlsOptions, requestCert: true, rejectUnauthorized: false } as const;

/** PEM. */
export interface ServerTls {
  readonly certificate: string;
  readonly key: string;
}

/** Sets the certificate for new connections. Open connections are not affected. */
export function setCertificate(app: FastifyInstance, { certificate, key }: ServerTls): void {
  (app.server as unknown as TlsServer).setSecureContext({ ...tlsOptions, key, cert: certificate });
}

type Validator = ReturnType<ReturnType<BuildCompilerFromPool>>;

/** Shared by all listeners, so that each schema is compiled once. */
const buildCompiler = AjvCompiler();

/** Compiles the schema of a route at its first request. Compiling all of them takes a fifth of the hub's start. */
const buildLazyValidator: BuildCompilerFromPool = (schemas, options) => (route) => {
  let compiled: Validator | undefined;
  const validate = ((data: unknown) => {
    compiled ??= buildCompiler(schemas, options)(route);
    const isValid = compiled(data);
    validate.errors = compiled.errors ?? null;
    return isValid;
  }) as Validator;
  return validate;
};

/** Options of every Fastify instance. */
export const fastifyOptions = {
  // If Fastify creates the server, it overwrites these with its own defaults: no request timeout, and 72 s to keep
  // connections open.
  requestTimeout: httpOptions.requestTimeout,
  keepAliveTimeout: httpOptions.keepAliveTimeout,
  connectionTimeout: limits.socketSilentMs,
  clientErrorHandler: closeWithStatus,
  // The error handler of the instance does not get errors for a path that cannot be decoded.
  frameworkErrors: answerFrameworkError,
  // Host ids may be longer than the default. Their length is checked when they are parsed.
  routerOptions: { maxParamLength: limits.headerBytes },
  schemaController: { compilersFactory: { buildValidator: buildLazyValidator } },
};

/**
 * Settings that Fastify does not expose. By default, Node silently drops headers after the first 2,000, which could
 * hide a second credential. The total header size is already limited.
 */
export function harden(server: Server): void {
  server.maxHeadersCount = 0;
  server.timeout = limits.socketSilentMs;
}

/** Values of a wrong type are rejected and never converted. Unknown fields are ignored. */
export const ajvOptions = {
  coerceTypes: false,
  removeAdditional: false,
  useDefaults: false,
  strict: false,
  // Checking our own schemas and shortening the generated code would take a tenth of the hub's start.
  validateSchema: false,
  code: { optimize: false },
} as const;

function answerFrameworkError(error: FastifyError, request: FastifyRequest, reply: FastifyReply): void {
  answerError(silent, error, request, reply);
}

/** Errors before routing are client errors, so the hub does not log them. */
const silent = { debug: nothing, info: nothing, warn: nothing, error: nothing };

function nothing(): void {}
