/** The life of one annotated Secret. A mistake in its annotations, or its deletion, never ends an adoption. */
import { isRollcallError } from '@rollcall/core/errors';
import { isReceiptFor, type Note, sealOffer } from '@rollcall/core/internal/adoption';
import type { Clock, Random } from '@rollcall/core/ports';
import type { Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import type { HeartbeatBody } from '@rollcall/protocol';
import {
  type Adoption,
  annotationsOf,
  findLayout,
  hasLogin,
  readTokens,
  readWish,
  refuse,
  stampOf,
} from './annotations.ts';
import type { HubVerdict } from './hub-verdicts.ts';
import { adoptedNote, hubRefusedNote, refusedNote, releasedNote, unansweredNote } from './notes.ts';

export type Question = NonNullable<HeartbeatBody['adoptions']>[number];

export interface AdoptionPorts {
  readonly clock: Clock;
  readonly random: Random;
}

export interface Sighting {
  readonly secret: Secret;
  /** Whether a pod that no probe reaches may check one of these keys. */
  readonly hasServer: (keys: readonly string[]) => boolean;
  /** Why this agent cannot take one more Secret, or this one. */
  readonly obstacle?: string | undefined;
}

interface Candidate {
  readonly adoption: Adoption;
  readonly tokens: readonly string[];
  readonly isLogin: boolean;
  offer?: { readonly sealed: string; readonly key: Uint8Array };
  refusal?: { readonly code: string; readonly atMs: number };
}

const OFFER_AGAIN_MS = 60_000;
/** Time to publish a note about something that happens once. */
const NEWS_MS = 300_000;

export class AnnotatedSecret {
  adoption: Adoption | undefined;
  /** `undefined` while the Secret does not exist. */
  seen: Sighting | undefined;
  readonly uri: string;
  readonly #ports: AdoptionPorts;
  #candidate: Candidate | undefined;
  #heard: HubVerdict | undefined;
  #mistake: string | undefined;
  #news: readonly { readonly note: Note; readonly atMs: number }[] = [];

  constructor(ports: AdoptionPorts, uri: string, adoption?: Adoption) {
    this.#ports = ports;
    this.uri = uri;
    this.adoption = adoption;
  }

  see(seen: Sighting | undefined): void {
    this.seen = seen;
    this.#mistake = undefined;
    try {
      const next = seen && this.#examine(seen);
      const describe = (one?: Candidate): string => JSON.stringify([one?.adoption, one?.tokens]);
      if (describe(next) !== describe(this.#candidate)) this.#candidate = next;
    } catch (error) {
      if (!isRollcallError(error, 'adoption_invalid')) throw error;
      this.#candidate = undefined;
      this.#mistake = `${String(error.details['cause'])}${this.adoption ? ' The earlier annotations stay in effect.' : ''}`;
    }
    if (this.#heard?.secret !== this.secret()) this.#heard = undefined;
  }

  /**
   * Takes each change from the watch, because a repair can hide it from the next list. An old manifest drops the
   * annotations and the token together, which is no wish to leave.
   */
  notice(secret: Secret): void {
    if (this.adoption === undefined) return;
    const stamp = stampOf(secret, this.adoption.layout);
    if (stamp !== this.adoption.stamp)
      this.adoption = { ...this.adoption, stamp: annotationsOf(secret).has('secret') ? stamp : '' };
  }

  /** The name of the secret that it has or asks for. */
  secret(): string | undefined {
    return (this.adoption ?? this.#candidate?.adoption)?.wish.secret;
  }

  /** Whether a manifest without the annotations has replaced it. */
  hasLostAnnotations(): boolean {
    return this.adoption !== undefined && this.seen !== undefined && !annotationsOf(this.seen.secret).has('secret');
  }

  /** No token leaves the agent before the hub has said that the Secret is allowed. */
  ask(key: Uint8Array | undefined): Question | undefined {
    const secret = this.secret();
    const candidate = this.#candidate;
    if (secret === undefined) return undefined;
    const store = { secret, uri: this.uri };
    const { clock, random } = this.#ports;
    if (candidate === undefined || clock.monotonic() - (candidate.refusal?.atMs ?? -Infinity) < OFFER_AGAIN_MS)
      return store;
    if (key === undefined || !['allowed', 'empty'].includes(this.#heard?.verdict ?? ''))
      return { ...store, wantsKey: true };
    if (candidate.offer?.key !== key)
      candidate.offer = { key, sealed: sealOffer(store, candidate.tokens, key, random) };
    return { ...store, offer: candidate.offer.sealed, ...(candidate.isLogin && { isLogin: true }) };
  }

  /** `sent` is the question that the hub has answered. */
  hear(heard: HubVerdict, sent: Question | undefined): void {
    if (heard.secret !== this.secret()) return;
    const { verdict, receipt, refusal, isOutdated } = heard;
    const candidate = this.#candidate;
    const isNew = verdict !== this.#heard?.verdict;
    this.#heard = heard;
    // An admin may have imported the value that the hub had refused.
    if (isNew) delete candidate?.refusal;
    if (verdict === 'forbidden') this.#release('the hub no longer allows it');
    else if (candidate?.offer && receipt && isReceiptFor(candidate.offer.sealed, receipt, candidate.offer.key)) {
      this.adoption = candidate.adoption;
      this.#candidate = undefined;
      this.#announce(adoptedNote(this.adoption, isOutdated));
    } else if (candidate?.offer && refusal && sent?.offer === candidate.offer.sealed)
      candidate.refusal = { code: refusal, atMs: this.#ports.clock.monotonic() };
    if (isNew) this.see(this.seen);
  }

  notes(): Note[] {
    const news = this.#news.filter(({ atMs }) => this.#ports.clock.monotonic() - atMs < NEWS_MS);
    const code = this.#heard?.verdict === 'forbidden' ? 'adoption_forbidden' : this.#candidate?.refusal?.code;
    return [
      ...news.map(({ note }) => note),
      ...(this.#mistake === undefined ? [] : [refusedNote(this.#mistake)]),
      ...(this.#candidate ? [code ? hubRefusedNote(this.#candidate.adoption.wish.secret, code) : unansweredNote] : []),
      ...((this.adoption && this.#heard?.notes) ?? []),
    ];
  }

  /** Returns what needs the hub's consent. */
  #examine({ secret, hasServer, obstacle }: Sighting): Candidate | undefined {
    const { uid = '' } = secret.metadata;
    this.notice(secret);
    if (this.hasLostAnnotations() && this.adoption?.stamp !== '') this.#release('rollcall/secret was removed');
    const wish = readWish(secret);
    if (wish === undefined) return undefined;
    if (wish.secret !== this.adoption?.wish.secret) this.#release('rollcall/secret now specifies another secret');
    if (obstacle !== undefined) {
      this.adoption = undefined;
      refuse(obstacle);
    }
    const before = this.adoption;
    const keepsKeys = before !== undefined && before.wish.send === wish.send && before.wish.accept === wish.accept;
    const layout = keepsKeys ? before.layout : findLayout(secret, wish);
    const guessed = Object.keys(layout.content).filter(
      (key) => wish.send === undefined && layout.content[key] === 'send',
    );
    // Without any probe, a server that is scaled to zero still counts.
    const isServed =
      guessed.length > 0 && (hasServer(guessed) || (wish.probe === undefined && before?.hasServer === true));
    const adoption = { uri: this.uri, uid, stamp: stampOf(secret, layout), wish, layout, hasServer: isServed };
    if (keepsKeys) this.adoption = adoption;
    // A hub that was restored from before the adoption needs the value again.
    return keepsKeys && this.#heard?.verdict !== 'empty'
      ? undefined
      : { adoption, tokens: readTokens(secret, layout), isLogin: hasLogin(secret, layout) };
  }

  #release(because: string): void {
    if (this.adoption !== undefined) this.#announce(releasedNote(this.adoption, because));
    this.adoption = undefined;
  }

  #announce(note: Note): void {
    const { clock } = this.#ports;
    this.#news = [
      ...this.#news.slice(-1),
      { note: { ...note, key: `${note.key} ${clock.now()}` }, atMs: clock.monotonic() },
    ];
  }
}
