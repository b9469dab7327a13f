/**
 * Chooses the hosts that a round of the rotation job must judge: those that have changed, and a few of each group of like
 * hosts (docs/design/rotation.md#the-cost-of-a-round). A sample only says when to look at all hosts, and never allows a step.
 */
import { findNamedHosts, HostGroups } from '@rollcall/core/internal/samples';
import type { Rotation } from '@rollcall/core/rotation';

/** Bounds the delay if a change has escaped every notice. */
export const WHOLE_VIEW_EVERY_MS = 600_000;

export interface Sample {
  /** `undefined`: all hosts. */
  readonly hosts: ReadonlySet<string> | undefined;
  /** The last change that the sample includes. */
  readonly change: number;
}

/** What the job knows about one rotation between two rounds. */
interface Standing {
  readonly terms: string;
  /** The number of each host's last change. */
  readonly changed: Map<string, number>;
  groups: HostGroups | undefined;
  wholeAtMs: number;
  wokenAtChange: number;
  restsUntilMs: number;
}

export class Samples {
  hostsPerGroup = 8;
  readonly #clock: { monotonic(): number };
  readonly #standings = new Map<string, Standing>();
  #change = 0;

  constructor(clock: { monotonic(): number }) {
    this.#clock = clock;
  }

  /** Concerns the rotations that the host is in, and those of the secrets that it `has` now. */
  recordChange(host: string, has?: (secret: string) => boolean): void {
    this.#change += 1;
    for (const [secret, { groups, changed }] of this.#standings)
      if (groups === undefined || groups.keyOf(host) !== undefined || has?.(secret)) changed.set(host, this.#change);
  }

  /** Ends the rest of this secret's rotation, because a verifier has answered differently. */
  wake(secret: string): void {
    const standing = this.#standings.get(secret);
    if (standing === undefined) return;
    this.#change += 1;
    standing.wokenAtChange = this.#change;
    standing.restsUntilMs = -Infinity;
  }

  isResting(rotation: Rotation): boolean {
    const standing = this.#standings.get(rotation.secret);
    return standing?.terms === termsOf(rotation) && this.#clock.monotonic() < standing.restsUntilMs;
  }

  /** Call before the view is read, so that no change falls between the two. */
  choose(rotation: Rotation): Sample {
    const { groups, changed, wholeAtMs } = this.#standingOf(rotation);
    const change = this.#change;
    if (groups === undefined || this.#clock.monotonic() - wholeAtMs >= WHOLE_VIEW_EVERY_MS)
      return { hosts: undefined, change };
    const unchanged = groups.pick(this.hostsPerGroup, (host) => changed.has(host));
    return { hosts: new Set([...changed.keys(), ...unchanged, ...findNamedHosts(rotation)]), change };
  }

  /** Whether every sampled host is still in its recorded group. Time and evidence move hosts without notice. */
  isFaithful(rotation: Rotation, { hosts = new Set() }: Sample, keys: ReadonlyMap<string, string>): boolean {
    const { groups, changed } = this.#standingOf(rotation);
    return [...hosts].every((host) => changed.has(host) || groups?.keyOf(host) === keys.get(host));
  }

  /** Call when the sample has shown neither a step nor an outdated assignment. */
  settle(rotation: Rotation, sample: Sample, keys: ReadonlyMap<string, string>, restMs: number): void {
    const standing = this.#standingOf(rotation);
    const nowMs = this.#clock.monotonic();
    const mayRest = standing.wokenAtChange <= sample.change && this.isFaithful(rotation, sample, keys);
    standing.restsUntilMs = mayRest ? nowMs + restMs : -Infinity;
    if (sample.hosts === undefined) {
      standing.groups = new HostGroups();
      standing.wholeAtMs = nowMs;
    }
    for (const host of sample.hosts ?? keys.keys()) standing.groups?.file(host, keys.get(host));
    for (const [host, change] of standing.changed) if (change <= sample.change) standing.changed.delete(host);
  }

  /** The next round of these secrets judges all hosts. */
  forget(isForgotten: (secret: string) => boolean): void {
    for (const secret of this.#standings.keys()) if (isForgotten(secret)) this.#standings.delete(secret);
  }

  #standingOf(rotation: Rotation): Standing {
    const terms = termsOf(rotation);
    let standing = this.#standings.get(rotation.secret);
    if (standing?.terms !== terms) {
      const times = { wholeAtMs: -Infinity, restsUntilMs: -Infinity };
      standing = { terms, changed: new Map(), groups: undefined, wokenAtChange: 0, ...times };
      this.#standings.set(rotation.secret, standing);
    }
    return standing;
  }
}

/** Any other change of a rotation may move every host to another group. */
function termsOf(rotation: Rotation): string {
  return JSON.stringify({ ...rotation, canary: null });
}
