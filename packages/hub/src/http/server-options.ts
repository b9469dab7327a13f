/**
 * The Node, TLS, Fastify and Ajv (JSON schema validation) options that the hub's HTTP listeners share. Most of them
 * replace defaults that are too permissive, or too slow for a server with many long-lived agent connections.
 */

import { constants } from 'node:crypto';
import type { Server } from 'node:http';
import type { Server as TlsServer } from 'node:tls';
import { AjvCompiler, type BuildCompilerFromPool } from '@fastify/ajv-compiler';
import { limits } from '@rollcall/core/limits';
import { closeWithStatus } from '@rollcall/protocol';
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { answerError } from './errors.ts';

/**
 * Limits and timeouts for Node's HTTP server. By default, Node keeps idle connections open for only 5 s, so every
 * heartbeat would need a new handshake. It also checks timeouts too rarely to stop slow senders.
 */
export const httpOptions = {
  maxHeaderSize: limits.headerBytes,
  headersTimeout: limits.headersTimeoutMs,
  requestTimeout: limits.requestTimeoutMs,
  keepAliveTimeout: limits.keepAliveMs,
  connectionsCheckingInterval: limits.connectionsCheckingMs,
} as const;

/**
 * `httpOptions` plus the TLS settings. Node's default would let an unfinished handshake hold a connection for two
 * minutes.
 */
export const tlsOptions = {
  ...httpOptions,
  minVersion: 'TLSv1.3',
  handshakeTimeout: limits.handshakeTimeoutMs,
  // Disable session tickets: a resumed session has no peer certificate to check, and saves almost nothing.
  secureOptions: constants.SSL_OP_NO_TICKET,
  // Never trust the operating system's root certificates.
  ca: [] as string[],
} as const;

/**
 * The TLS options of the listener for hosts. The handshake succeeds with any client certificate or none, so that a host
 * with an expired certificate can still renew it. `authenticate` validates the certificate for each request.
 */
export const fleetTlsOptions = { ...tlsOptions, requestCert: true, rejectUnauthorized: false } as const;

/** A certificate chain and its private key, both in PEM. */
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

/**
 * Compiles a route's schema at its first request, because compiling all of them takes a fifth of the hub's startup
 * time.
 */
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
 * Applies the server settings that Fastify does not expose: the socket timeout, and no limit on the number of headers.
 * By default, Node silently drops headers after the first 2,000, which could hide a second credential. The total header
 * size is already limited.
 */
export function harden(server: Server): void {
  server.maxHeadersCount = 0;
  server.timeout = limits.socketSilentMs;
}

/**
 * Options for request validation. Values of a wrong type are rejected and never converted. Unknown fields are ignored.
 */
export const ajvOptions = {
  coerceTypes: false,
  removeAdditional: false,
  useDefaults: false,
  strict: false,
  // Validating the hub's own schemas and optimizing the generated code would take a tenth of the hub's startup time.
  validateSchema: false,
  code: { optimize: false },
} as const;

function answerFrameworkError(error: FastifyError, request: FastifyRequest, reply: FastifyReply): void {
  answerError(silent, error, request, reply);
}

/** Errors before routing are client errors, so the hub does not log them. */
const silent = { debug: nothing, info: nothing, warn: nothing, error: nothing };

function nothing(): void {}
