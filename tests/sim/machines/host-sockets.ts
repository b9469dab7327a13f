/** The simulated socket of a host's listener. */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { createHostHandler, type HostSockets } from '@rollcall/agent';
import { RollcallError } from '@rollcall/core/errors';
import type { Scheduler } from '../engine/scheduler.ts';

/** A request to a listener. No route needs a body. */
export interface HostCall {
  readonly from: string;
  readonly path: string;
  readonly rawHeaders: readonly string[];
}

/** The status of the response; `undefined` if the connection failed. */
export type CallOutcome = number | undefined;

export class ListenerSocket {
  /** Simulates a broken listener that accepts every token. */
  acceptsAnything = false;
  /** The last status from the real handler. */
  answered: CallOutcome;
  #handle: RequestListener | undefined;

  get isOpen(): boolean {
    return this.#handle !== undefined;
  }

  /** The sockets of one agent process. `onAsked` gets the results of its probes. */
  sockets(scheduler: Scheduler, onAsked: (token: string, isAccepted: boolean) => void): HostSockets {
    return {
      handler: createHostHandler,
      open: async (address, _certificate, handle) => {
        await scheduler.park('opens its listener');
        this.#handle = handle;
        return {
          address,
          keep: () => undefined,
          certify: () => undefined,
          close: async () => this.close(),
        };
      },
      ask: async ({ nonce }, token) => {
        await scheduler.park('asks its own listener');
        const rawHeaders = ['x-node-token', token, 'x-rollcall-probe', nonce];
        const status = this.call({ from: 'itself', path: '/v1/echo', rawHeaders });
        if (status !== 200 && status !== 401) throw new RollcallError('listener_unreachable');
        onAsked(token, status === 200);
        return status === 200 ? 'accepted' : 'refused';
      },
    };
  }

  close(): void {
    this.#handle = undefined;
  }

  /** Calls the real handler with minimal versions of Node's request and response. */
  call({ from, path, rawHeaders }: HostCall): CallOutcome {
    if (this.#handle === undefined) return undefined;
    let status: CallOutcome;
    const socket = { remoteAddress: from, destroy: () => undefined };
    const request = {
      method: 'GET',
      url: path,
      rawHeaders,
      headers: { 'user-agent': from },
      socket,
      on: () => request,
    };
    const response = {
      on: () => response,
      writeHead: (written: number) => {
        status = written;
      },
      end: () => undefined,
    };
    this.#handle(request as unknown as IncomingMessage, response as unknown as ServerResponse);
    this.answered = status;
    return status !== undefined && this.acceptsAnything ? 200 : status;
  }
}
