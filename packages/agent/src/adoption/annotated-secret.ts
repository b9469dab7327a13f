/**
 * The state of one Kubernetes Secret with `rollcall/` annotations. They ask Rollcall to "adopt" the Secret, which means
 * that the hub takes over its token and rotates it. An adoption takes three steps, over several heartbeats:
 * 1. The agent validates the annotations, and asks the hub whether this Secret is allowed.
 * 2. If it is, the agent sends an "offer": the Secret's tokens, encrypted to the hub.
 * 3. The hub responds with a receipt for that offer, and the adoption takes effect.
 *
 * The adoption is released if `rollcall/secret` alone is removed or specifies a different secret, or if the hub forbids
 * it. An obstacle, such as a conflict with the agent's configuration, also cancels it. Invalid annotations or the
 * deletion of the Secret never do.
 */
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

/** One Secret's entry in a heartbeat. */
export type Question = NonNullable<HeartbeatBody['adoptions']>[number];

export interface AdoptionPorts {
  readonly clock: Clock;
  readonly random: Random;
}

/** The current Secret, and what the agent knows about its surroundings. */
export interface Sighting {
  readonly secret: Secret;
  /** Returns whether a pod that no probe reaches may verify tokens against one of these keys. */
  readonly hasServer: (keys: readonly string[]) => boolean;
  /** Why this agent cannot adopt the Secret: it conflicts with the configuration, or the namespace is at its limit. */
  readonly obstacle?: string | undefined;
}

/** An adoption that the hub has not confirmed yet. */
interface Candidate {
  readonly adoption: Adoption;
  readonly tokens: readonly string[];
  readonly isLogin: boolean;
  offer?: { readonly sealed: string; readonly key: Uint8Array };
  refusal?: { readonly code: string; readonly atMs: number };
}

/** The delay before an offer that the hub has refused is repeated. */
const OFFER_AGAIN_MS = 60_000;
/** For how long a note about a one-time event, such as an adoption, remains available for publishing. */
const NEWS_MS = 300_000;

/**
 * The state machine for one Secret. `adoptions.ts` calls `see` for each listing, `ask` and `hear` for each heartbeat.
 */
export class AnnotatedSecret {
  /** The adoption in effect, if any. */
  adoption: Adoption | undefined;
  /** The latest observation. `undefined` while the Secret does not exist. */
  seen: Sighting | undefined;
  readonly uri: string;
  readonly #ports: AdoptionPorts;
  #candidate: Candidate | undefined;
  /** The hub's latest verdict. */
  #heard: HubVerdict | undefined;
  /** Why the annotations cannot be applied, in words for the team. */
  #mistake: string | undefined;
  #news: readonly { readonly note: Note; readonly atMs: number }[] = [];

  constructor(ports: AdoptionPorts, uri: string, adoption?: Adoption) {
    this.#ports = ports;
    this.uri = uri;
    this.adoption = adoption;
  }

  /**
   * Updates the state from the current Secret, or from `undefined` if it does not exist. Invalid annotations do not
   * throw, but produce a note.
   */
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
   * Records a change that the Kubernetes watch reports, because the agent may repair the Secret before the next
   * listing. If the annotations and the token have changed together, an old manifest was probably applied. That is
   * recorded as an empty stamp, and does not count as a request to release the Secret.
   */
  notice(secret: Secret): void {
    if (this.adoption === undefined) return;
    const stamp = stampOf(secret, this.adoption.layout);
    if (stamp !== this.adoption.stamp)
      this.adoption = { ...this.adoption, stamp: annotationsOf(secret).has('secret') ? stamp : '' };
  }

  /**
   * Returns the name of the Rollcall secret that the Secret is adopted for or requests, or `undefined` if there is
   * none.
   */
  secret(): string | undefined {
    return (this.adoption ?? this.#candidate?.adoption)?.wish.secret;
  }

  /**
   * Returns whether the Secret is adopted and exists, but lacks `rollcall/secret`, as after applying an old manifest.
   */
  hasLostAnnotations(): boolean {
    return this.adoption !== undefined && this.seen !== undefined && !annotationsOf(this.seen.secret).has('secret');
  }

  /**
   * Returns this Secret's entry for the next heartbeat, or `undefined` if it requests no secret. The entry contains the
   * encrypted tokens only after the hub has allowed the Secret and has sent `key`.
   */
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

  /**
   * Applies the hub's verdict: completes the adoption on a valid receipt, releases it on `forbidden`, or records a
   * refusal. `sent` is the entry that the hub has responded to.
   */
  hear(heard: HubVerdict, sent: Question | undefined): void {
    if (heard.secret !== this.secret()) return;
    const { verdict, receipt, refusal, isOutdated } = heard;
    const candidate = this.#candidate;
    const isNew = verdict !== this.#heard?.verdict;
    this.#heard = heard;
    // Retry at once after the verdict changes, because an administrator may have imported the value that was refused.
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

  /** Returns the current messages for the team that owns the Secret, which are published as Kubernetes events. */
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

  /**
   * Applies the annotations, and returns the candidate that needs the hub's confirmation, or `undefined` if nothing
   * does. A change that keeps the same keys takes effect at once. Throws `adoption_invalid`.
   */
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
    // Without a probe, a server that was seen earlier still counts, because it may only be scaled to zero.
    const isServed =
      guessed.length > 0 && (hasServer(guessed) || (wish.probe === undefined && before?.hasServer === true));
    const adoption = { uri: this.uri, uid, stamp: stampOf(secret, layout), wish, layout, hasServer: isServed };
    if (keepsKeys) this.adoption = adoption;
    // The verdict `empty` means that the hub has no value, as after a restore from before the adoption. Offer it again.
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
