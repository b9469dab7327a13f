/** Serves a relay: the library reports at the socket that `tokens.json` names, and the cluster's agent asks at a port. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { lstatSync, readFileSync, unlinkSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, ListenOptions } from 'node:net';
import { join } from 'node:path';
import { errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { Tokens } from '@rollcall/run/internal/credentials';
import { PodGuard, UseLog } from '@rollcall/run/internal/pods';
import { attempt } from '@rollcall/run/internal/run-files';
import { UseDates } from '../../services/date-uses.ts';
import { Relay } from '../../services/relay.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import { readBody } from '../sockets/read-body.ts';

export interface OpenRelay {
  readonly port: number;
  /** First gives the agent time to collect the last callers. */
  close(): Promise<void>;
}

const IDLE_MS = 10_000;
const MAX_CONNECTIONS = 1_000;

/** Rejects with `relay_tokens_unusable` or `relay_listen_failed`. */
export async function openRelay(
  clock: Pick<Clock, 'monotonic' | 'sleep'>,
  directory: string,
  address: { readonly host?: string; readonly port: number },
): Promise<OpenRelay> {
  const file = join(directory, 'tokens.json');
  const log = new UseLog(clock, randomUUID());
  const relay = new Relay(log, new UseDates({ now: Date.now, monotonic: () => clock.monotonic() }));
  const guard = new PodGuard(directory);
  // Like a library, the relay keeps its last tokens if the file is unreadable.
  const refresh = (): Tokens | undefined =>
    attempt(() => {
      const tokens = JSON.parse(readFileSync(file, 'utf8')) as Tokens;
      relay.hold(tokens);
      return tokens;
    });
  const path = refresh()?.socket;
  if (typeof path !== 'string') throw new RollcallError('relay_tokens_unusable', { file });

  const reports = createServer(refresh).on('request', (...exchange) => void takeReport(relay, ...exchange));
  const questions = createServer(refresh).on('request', (_request, response) => {
    if (!guard.rejectMisdirected(response)) guard.answer(response, (question) => relay.answer(question));
  });
  const stop = (): void => {
    for (const server of [reports, questions]) server.close().closeAllConnections();
  };
  try {
    // A killed container leaves its socket in the volume.
    attempt(() => lstatSync(path).isSocket() && unlinkSync(path));
    // Only the containers that mount the volume reach the socket.
    await listen(reports, { path, writableAll: true });
    await listen(questions, address);
  } catch (error) {
    stop();
    throw error;
  }
  return { port: (questions.address() as AddressInfo).port, close: () => log.linger(() => false).then(stop) };
}

async function listen(server: Server, options: ListenOptions): Promise<void> {
  server.maxConnections = MAX_CONNECTIONS;
  server.setTimeout(IDLE_MS).on('error', () => undefined);
  try {
    await once(server.listen(options), 'listening');
  } catch (error) {
    const address = options.path ?? `:${options.port}`;
    throw new RollcallError('relay_listen_failed', { address, cause: causeOf(error) });
  }
}

async function takeReport(relay: Relay, request: IncomingMessage, response: ServerResponse): Promise<void> {
  try {
    if (request.method !== 'POST' || request.url !== '/v1/usage') throw new RollcallError('not_found');
    relay.report(await readBody(request, limits.usageBodyBytes));
    response.writeHead(204).end();
  } catch (error) {
    const code = isRollcallError(error) ? error.code : 'malformed_request';
    if (code === 'malformed_json' || code === 'too_large') relay.recordLoss();
    const { status, text: title, hint } = errorTable[code];
    response.writeHead(status, { 'Content-Type': 'application/problem+json' });
    response.end(JSON.stringify({ type: 'about:blank', title, status, code, hint }));
  }
}
