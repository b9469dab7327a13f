/**
 * Protects the endpoint from which the cluster's agent fetches a pod's token usage. It runs in the pod's wrapper
 * (`rollcall run`) or relay (the sidecar for Rollcall's libraries). It checks that a request has reached the intended
 * pod, and that a usage query is signed by the agent.
 */
import { randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { plainAddress } from '@rollcall/protocol/internal/network';
import { AGENT_KEYS, isSignedBy, parseKeys } from '../../proxy/agent-keys.ts';
import {
  MISDIRECTED,
  POD_HEADERS,
  type PodAnswer,
  type PodQuestion,
  parseQuestion,
  USES_HEADER,
} from '../../proxy/pod-messages.ts';
import { attempt, readIfPresent } from '../files/usable-files.ts';

/** Authenticates and answers the agent's queries to one pod. */
export class PodGuard {
  readonly #file: string;
  /** The agent's public keys. They are kept if the file disappears, because a reapplied manifest may remove it. */
  #keys = '';
  #nonce: string = randomUUID();

  /** `mount` is the directory of the mounted Secret. */
  constructor(mount: string) {
    this.#file = join(mount, AGENT_KEYS);
    this.#readKeys();
  }

  /**
   * Rejects a request that is addressed to another pod, as when a service mesh has rerouted it, and returns true.
   * Returns false if the request is for this pod, or specifies no pod.
   */
  rejectMisdirected(response: ServerResponse): boolean {
    const address = response.req.headers[POD_HEADERS.address];
    if (address === undefined) return false;
    if (isOwnAddress(String(address), response.req)) response.setHeader(POD_HEADERS.reached, address);
    else response.writeHead(MISDIRECTED, { Connection: 'close', 'Cache-Control': 'no-store' }).end();
    return response.writableEnded;
  }

  /**
   * Responds to the agent's usage query with the result of `answerTo`. Responds with 401 if the query is unauthorized
   * or malformed, or if `answerTo` returns `undefined`. The caller must first call `rejectMisdirected`.
   */
  answer(response: ServerResponse, answerTo: (question: PodQuestion) => PodAnswer | undefined): void {
    const mounted = this.#readKeys();
    const text = String(response.req.headers[USES_HEADER]);
    const question = attempt(() => (this.#admits(response.req, text) ? parseQuestion(text) : undefined));
    const answer = question && answerTo(question);
    const body = JSON.stringify(answer ?? { error: 'unauthorized' });
    response.shouldKeepAlive = false;
    response.writeHead(answer === undefined ? 401 : 200, {
      [USES_HEADER]: '1',
      [POD_HEADERS.nonce]: this.#nonce,
      [POD_HEADERS.keys]: mounted.join(' '),
      'Cache-Control': 'no-store',
      'Content-Type': 'application/json',
      // An agent of 0.4 refuses a response without this header.
      'Content-Length': Buffer.byteLength(body),
    });
    response.end(body);
  }

  /** Updates the stored keys from the file, if it exists, and returns the keys that the file contains now. */
  #readKeys(): readonly string[] {
    const text = attempt(() => readIfPresent(this.#file));
    this.#keys = text?.trim() ?? this.#keys;
    return parseKeys(text ?? '');
  }

  /** Returns whether a query is authorized. A valid signature uses up the nonce, so that it cannot be replayed. */
  #admits({ headers }: IncomingMessage, question: string): boolean {
    // An agent of 0.4 has no key. Accept only direct connections then, which excludes callers behind an ingress.
    if (this.#keys === '') return !headers['x-forwarded-for'];
    const signed = { address: String(headers[POD_HEADERS.address]), nonce: this.#nonce, question };
    if (!isSignedBy(parseKeys(this.#keys), signed, String(headers[POD_HEADERS.signature]))) return false;
    this.#nonce = randomUUID();
    return true;
  }
}

/** Returns whether `address` belongs to this pod. All interfaces count, because a sidecar may connect over loopback. */
function isOwnAddress(address: string, { socket }: IncomingMessage): boolean {
  if (address === plainAddress(socket.localAddress ?? '')) return true;
  return Object.values(attempt(networkInterfaces) ?? {}).some((all) => all?.some((one) => one.address === address));
}
