/** In a wrapper or relay: checks that a request is meant for this pod, and that a question comes from the agent. */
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

export class PodGuard {
  readonly #file: string;
  /** Outlasts the file, which a reapplied manifest may remove. */
  #keys = '';
  #nonce: string = randomUUID();

  /** `mount` is the directory of the Secret. */
  constructor(mount: string) {
    this.#file = join(mount, AGENT_KEYS);
    this.#readKeys();
  }

  /** Refuses a request that a mesh has sent here instead of to another pod, and then returns true. */
  rejectMisdirected(response: ServerResponse): boolean {
    const address = response.req.headers[POD_HEADERS.address];
    if (address === undefined) return false;
    if (isOwnAddress(String(address), response.req)) response.setHeader(POD_HEADERS.reached, address);
    else response.writeHead(MISDIRECTED, { Connection: 'close', 'Cache-Control': 'no-store' }).end();
    return response.writableEnded;
  }

  /** Call `rejectMisdirected` first. */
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
      // An agent of 0.4 refuses an answer without it.
      'Content-Length': Buffer.byteLength(body),
    });
    response.end(body);
  }

  #readKeys(): readonly string[] {
    const text = attempt(() => readIfPresent(this.#file));
    this.#keys = text?.trim() ?? this.#keys;
    return parseKeys(text ?? '');
  }

  #admits({ headers }: IncomingMessage, question: string): boolean {
    // An agent of 0.4 has no key. It connects directly, unlike a caller from outside the cluster.
    if (this.#keys === '') return !headers['x-forwarded-for'];
    const signed = { address: String(headers[POD_HEADERS.address]), nonce: this.#nonce, question };
    if (!isSignedBy(parseKeys(this.#keys), signed, String(headers[POD_HEADERS.signature]))) return false;
    this.#nonce = randomUUID();
    return true;
  }
}

/** The pod's own sidecar may connect over loopback. */
function isOwnAddress(address: string, { socket }: IncomingMessage): boolean {
  if (address === plainAddress(socket.localAddress ?? '')) return true;
  return Object.values(attempt(networkInterfaces) ?? {}).some((all) => all?.some((one) => one.address === address));
}
