/**
 * Chooses the hosts that a round of the rotation job evaluates first, so that a waiting rotation stays cheap in a large
 * fleet (docs/design/rotation.md#the-cost-of-a-round). The sample contains the hosts that have changed, and a few from
 * each group of hosts in the same state. A sample only shows when to evaluate all hosts, and never allows a step.
 *
 * After a round that finds nothing to do, the rotation may rest, which means that the job skips it for a while. All of
 * this state is kept only in memory.
 */
import { findNamedHosts, HostGroups } from '@rollcall/core/internal/samples';
import type { Rotation } from '@rollcall/core/rotation';

/** How often all hosts are evaluated in any case. This limits the delay if a change was never recorded. */
export const WHOLE_VIEW_EVERY_MS = 600_000;

export interface Sample {
  /** The hosts to evaluate, or `undefined` for all hosts. */
  readonly hosts: ReadonlySet<string> | undefined;
  /** The sequence number of the last change that the sample includes. */
  readonly change: number;
}

/** What the job knows about one rotation between two rounds. */
interface SamplingState {
  /** The serialized rotation. When it differs, this state is discarded. */
  readonly terms: string;
  /** For each changed host that has not been evaluated since, the sequence number of its last change. */
  readonly changed: Map<string, number>;
  /** The hosts, grouped by their state. `undefined` until all hosts have been evaluated once. */
  groups: HostGroups | undefined;
  /** The monotonic time at which all hosts were last evaluated. */
  wholeAtMs: number;
  /** The sequence number of the last call to `wake`. */
  wokenAtChange: number;
  restsUntilMs: number;
}

/** Tracks, for each running rotation, which hosts need to be evaluated and whether the rotation is resting. */
export class Samples {
  hostsPerGroup = 8;
  readonly #clock: { monotonic(): number };
  readonly #states = new Map<string, SamplingState>();
  #change = 0;

  constructor(clock: { monotonic(): number }) {
    this.#clock = clock;
  }

  /**
   * Adds a changed host to the next sample of each rotation in which it takes part, and of each secret for which `has`
   * returns true.
   */
  recordChange(host: string, has?: (secret: string) => boolean): void {
    this.#change += 1;
    for (const [secret, { groups, changed }] of this.#states)
      if (groups === undefined || groups.keyOf(host) !== undefined || has?.(secret)) changed.set(host, this.#change);
  }

  /** Stops the rest period of this secret's rotation. Called when a verifier's response has changed. */
  wake(secret: string): void {
    const state = this.#states.get(secret);
    if (state === undefined) return;
    this.#change += 1;
    state.wokenAtChange = this.#change;
    state.restsUntilMs = -Infinity;
  }

  /** Returns whether the job may skip this rotation. A change to the rotation, except to its canary, stops the rest. */
  isResting(rotation: Rotation): boolean {
    const state = this.#states.get(rotation.secret);
    return state?.terms === termsOf(rotation) && this.#clock.monotonic() < state.restsUntilMs;
  }

  /** Returns the sample for the next round. Call it before reading the view, so that no change is missed in between. */
  choose(rotation: Rotation): Sample {
    const { groups, changed, wholeAtMs } = this.#stateOf(rotation);
    const change = this.#change;
    if (groups === undefined || this.#clock.monotonic() - wholeAtMs >= WHOLE_VIEW_EVERY_MS)
      return { hosts: undefined, change };
    const unchanged = groups.pick(this.hostsPerGroup, (host) => changed.has(host));
    return { hosts: new Set([...changed.keys(), ...unchanged, ...findNamedHosts(rotation)]), change };
  }

  /**
   * Returns whether every sampled host without a recorded change is still in its recorded group. `keys` contains each
   * host's current group. The passage of time and new evidence can move a host without a call to `recordChange`.
   */
  isFaithful(rotation: Rotation, { hosts = new Set() }: Sample, keys: ReadonlyMap<string, string>): boolean {
    const { groups, changed } = this.#stateOf(rotation);
    return [...hosts].every((host) => changed.has(host) || groups?.keyOf(host) === keys.get(host));
  }

  /**
   * Records a round that found neither a due step nor an outdated assignment. Updates the hosts' groups from `keys`,
   * and lets the rotation rest for `restMs`, unless it was woken meanwhile or a host changed its group unexpectedly.
   */
  settle(rotation: Rotation, sample: Sample, keys: ReadonlyMap<string, string>, restMs: number): void {
    const state = this.#stateOf(rotation);
    const nowMs = this.#clock.monotonic();
    const mayRest = state.wokenAtChange <= sample.change && this.isFaithful(rotation, sample, keys);
    state.restsUntilMs = mayRest ? nowMs + restMs : -Infinity;
    if (sample.hosts === undefined) {
      state.groups = new HostGroups();
      state.wholeAtMs = nowMs;
    }
    for (const host of sample.hosts ?? keys.keys()) state.groups?.file(host, keys.get(host));
    for (const [host, change] of state.changed) if (change <= sample.change) state.changed.delete(host);
  }

  /** Drops the state of each secret for which `isForgotten` is true, so that its next round evaluates all hosts. */
  forget(isForgotten: (secret: string) => boolean): void {
    for (const secret of this.#states.keys()) if (isForgotten(secret)) this.#states.delete(secret);
  }

  #stateOf(rotation: Rotation): SamplingState {
    const terms = termsOf(rotation);
    let state = this.#states.get(rotation.secret);
    if (state?.terms !== terms) {
      const times = { wholeAtMs: -Infinity, restsUntilMs: -Infinity };
      state = { terms, changed: new Map(), groups: undefined, wokenAtChange: 0, ...times };
      this.#states.set(rotation.secret, state);
    }
    return state;
  }
}

/** Serializes the rotation without its canary. A change to any other field may move every host to another group. */
function termsOf(rotation: Rotation): string {
  return JSON.stringify({ ...rotation, canary: null });
}
