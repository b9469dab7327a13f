/**
 * Builds the `Context` that every `rollcall` command receives: a client for the hub, the formatting settings, and
 * functions for progress lines and confirmations. The client reaches a local hub through its Unix socket, and a remote
 * hub over TLS with an operator token.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { parseInstant } from '@rollcall/core/time';
import { createHubClient, type HubClient, type HubConnection } from './hub/client.ts';
import { findLocalHub, type GivenAddress, resolveHubAddress } from './hub/hub-address.ts';
import type { HubCredentials } from './hub/hub-credentials.ts';
import { wrap } from './output/page.ts';
import { createStyle } from './output/style.ts';
import type { Io, OutputStream } from './ports.ts';
import type { Context, GlobalOptions } from './verb.ts';

/**
 * Returns the context for one command, given the options that all commands share. It reads credentials and connects to
 * the hub only when the command sends a request.
 */
export function createContext(io: Io, global: GlobalOptions): Context {
  const view = { width: pageWidth(io.stdout), style: createStyle(io.stdout, io.env, global), nowMs: io.clock.now() };
  const progress = (line: string) => {
    if (global.quiet !== true) io.stderr.write(`${line}\n`);
  };
  // The token may come from standard input, which can be read only once.
  const credentials = once(async () =>
    (await import('./hub/hub-credentials.ts')).readHubCredentials({ io, global, progress }),
  );
  const tlsSender = once(async () => {
    const { followKeyRotation } = await import('./hub/follow-key-rotation.ts');
    return followKeyRotation(io, async () => (await credentials()).trust, progress);
  });
  const send: Io['send'] = async (request) => (request.to.kind === 'socket' ? io.send : await tlsSender())(request);
  const hub: Context['hub'] = (where = {}) => {
    const address = resolveHubAddress({ hub: global.hub, dir: where.dir }, io.env);
    const client = createHubClient({
      connection: async () => connectionTo(await findLocalHub(io, address), credentials),
      actor: io.user,
      version: io.version,
      send,
      clock: io.clock,
    });
    return {
      call: async (route, options) => {
        const answer = await client.call(route, options).catch(async (error: unknown) => {
          throw await suggestHost(client, error);
        });
        // Refresh the time used for formatting, so that the events in a slow response do not appear to be in the
        // future.
        view.nowMs = io.clock.now();
        warnIfUnrecorded(io, answer);
        return answer;
      },
    };
  };
  return {
    io,
    global,
    view,
    hub,
    hubTimeMs: async () => {
      const { routes } = await import('./hub/hub-routes.ts');
      return parseInstant((await hub().call(routes.hubStatus)).time);
    },
    progress,
    confirm: (question, options) => confirm(io, question, options),
  };
}

/**
 * Warns if a response says that the hub could not write its trust record, the file that keeps a restored database from
 * undoing a revocation. The warning also appears with `--quiet` and `--json`.
 */
function warnIfUnrecorded({ stderr }: Io, answer: unknown): void {
  const { trustRecordError } = answer as { readonly trustRecordError?: string };
  if (trustRecordError === undefined) return;
  const warning = `Warning: the hub cannot write its trust record (${trustRecordError}). After a restart, an older database could undo this change. Check the disk, owner and mode of \`trust_record\`. The hub retries by itself.`;
  stderr.write(`${wrap(warning, pageWidth(stderr)).join('\n')}\n`);
}

/** Returns the destination and headers of a request. Only a remote hub needs the operator token and pinned keys. */
async function connectionTo(address: GivenAddress, read: () => Promise<HubCredentials>): Promise<HubConnection> {
  if (address.kind === 'socket') return { to: address, headers: {} };
  const { authorization } = await import('./hub/hub-credentials.ts');
  const credentials = await read();
  return { to: { ...address, spki: credentials.trust.spki }, headers: { authorization: authorization(credentials) } };
}

/** Returns a function that calls `make` the first time, and returns the same promise on every later call. */
function once<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return () => {
    made ??= make();
    return made;
  };
}

/** Output uses at least 80 columns. A narrower terminal wraps the lines itself. */
function pageWidth(stream: OutputStream): number {
  return Math.max(limits.outputColumns, stream.columns ?? 0);
}

/**
 * Asks a yes-or-no question, unless `--yes` was given. Throws `confirmation_required` without a terminal, and
 * `not_confirmed` for any answer other than yes.
 */
async function confirm(io: Io, question: string, options: { readonly yes?: boolean }): Promise<void> {
  if (options.yes === true) return;
  if (!io.stdin.isTerminal || !io.stderr.isTerminal) throw new RollcallError('confirmation_required');
  const answer = await io.stdin.ask(`${question} [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new RollcallError('not_confirmed');
}

/**
 * Adds a hint to a `host_unknown` error if the id of a registered host differs only in letter case. Otherwise returns
 * the error unchanged.
 */
async function suggestHost(hub: HubClient, error: unknown): Promise<unknown> {
  if (!isRollcallError(error, 'host_unknown')) return error;
  const { host } = error.details;
  if (typeof host !== 'string') return error;
  const { routes } = await import('./hub/hub-routes.ts');
  const found = await hub.call(routes.fleet, { query: { search: host, limit: '500' } }).catch(() => undefined);
  const meant = found?.hosts.find(({ id }) => id !== host && id.toLowerCase() === host.toLowerCase());
  if (meant === undefined) return error;
  const hint = `Did you mean ${meant.id}? Host ids are case-sensitive.`;
  return new RollcallError('host_unknown', { ...error.details, hint }, { cause: error.cause });
}
