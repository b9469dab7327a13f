/** Asks a server how it answers each offer, and remembers the answers, so that handshakes also complete during its restart. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Server } from 'node:tls';
import type { Address } from '../../plan.ts';
import { describeTerms, evaluateHandshake, type Verdict } from '../../tls/handshake.ts';
import type { Offer } from '../../tls/offer.ts';
import type { ServerKeys } from '../../tls/server-keys.ts';
import { askHandshake } from './connect-tls.ts';
import { createServerWith } from './contexts.ts';

export type Answer =
  | Exclude<Verdict, { kind: 'terminate' }>
  | { readonly kind: 'terminate'; readonly server: Server; readonly terms: string };

interface Entry {
  /** The last answer other than silence. */
  last?: { readonly answer: Answer; readonly atMs: number };
  asking?: Promise<Answer> | undefined;
}

/** Callers with the same offer share one handshake with the server for this long. */
export const FRESH_MS = 1_000;
/** After this time, a caller gets the previous answer. */
const PATIENCE_MS = 1_000;
const HANDSHAKE_MS = 30_000;
const MAX_ENTRIES = 256;

export class ServerAnswers {
  readonly #keys: Pick<ServerKeys, 'find'>;
  readonly #onServer: (server: Server, offer: Offer) => void;
  /** The least recently used comes first. */
  readonly #entries = new Map<string, Entry>();

  /** `onServer` is called for each TLS server that an answer contains, before its first use. */
  constructor(keys: Pick<ServerKeys, 'find'>, onServer: (server: Server, offer: Offer) => void) {
    this.#keys = keys;
    this.#onServer = onServer;
  }

  /** Resolves to the server's present answer, or to its previous one while it is silent. Never rejects. */
  async get(to: Address, offer: Offer): Promise<Answer> {
    const entry = this.#entryOf(JSON.stringify([to.text, offer]));
    const { last } = entry;
    if (last !== undefined && performance.now() - last.atMs < FRESH_MS) return last.answer;
    entry.asking ??= this.#ask(to, offer, entry).finally(() => {
      entry.asking = undefined;
    });
    // A previous challenge is over, and the server may treat the next caller with that offer as any other.
    if (last?.answer.kind !== 'terminate' && last?.answer.kind !== 'unsupported') return entry.asking;
    const answer = await Promise.race([entry.asking, sleep(PATIENCE_MS, last.answer, { ref: false })]);
    return answer.kind === 'silent' ? last.answer : answer;
  }

  #entryOf(id: string): Entry {
    const entry = this.#entries.get(id) ?? {};
    this.#entries.delete(id);
    const [oldest = ''] = this.#entries.keys();
    if (this.#entries.size >= MAX_ENTRIES) this.#entries.delete(oldest);
    this.#entries.set(id, entry);
    return entry;
  }

  async #ask(to: Address, offer: Offer, entry: Entry): Promise<Answer> {
    const handshake = await askHandshake(to, offer, HANDSHAKE_MS);
    const verdict = evaluateHandshake(offer, handshake, (certificate) => this.#keys.find(certificate));
    const answer = verdict.kind === 'terminate' ? this.#withServer(verdict, offer, entry.last?.answer) : verdict;
    if (answer.kind !== 'silent') entry.last = { answer, atMs: performance.now() };
    return answer;
  }

  /** Keeps the previous server while the terms are equal, so that callers can resume their sessions. */
  #withServer({ terms, key }: Verdict & { kind: 'terminate' }, offer: Offer, previous: Answer | undefined): Answer {
    const text = describeTerms(terms);
    if (previous?.kind === 'terminate' && previous.terms === text) return previous;
    try {
      const server = createServerWith(terms, key);
      this.#onServer(server, offer);
      return { kind: 'terminate', server, terms: text };
    } catch {
      return { kind: 'unsupported', reason: 'has a certificate that OpenSSL rejects as too weak' };
    }
  }
}
