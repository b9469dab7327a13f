/** The guarantee "Readable keys", judged by the keys that the fake processes have. Each process writes and reads all the time. */
import type { Token } from '@rollcall/run/internal/credentials';
import { Violation } from '../engine/scheduler.ts';
import type { Site } from '../restarts/site.ts';

export const SIGNS = 'session';
export const ENCRYPTS = 'data';
export const LIFETIME_MS = 90_000;

export interface Holder {
  readonly name: string;
  readonly secret: string;
  readonly key: Token;
}

export class Writings {
  /** Jobs, and the commands that re-encrypt. */
  readonly others: Set<Holder> = new Set();
  readonly #site: Site;
  /** By secret and version: when it last signed or encrypted. A version leaves when nothing needs it any more. */
  readonly #needed = new Map([SIGNS, ENCRYPTS].map((secret) => [secret, new Map<number, number>()]));
  #holders: readonly Holder[] = [];

  constructor(site: Site) {
    this.#site = site;
  }

  /** Call after each step. */
  check(): void {
    const { world, hosts } = this.#site;
    const { nowMs } = world.scheduler;
    // A process that has ended in this step wrote until now.
    const before = this.#holders;
    this.#holders = this.#listHolders();
    for (const { secret, key } of [...before, ...this.#holders]) this.#of(secret).set(key.version, nowMs);
    for (const [version, atMs] of this.#of(SIGNS)) if (nowMs - atMs >= LIFETIME_MS) this.#of(SIGNS).delete(version);

    for (const { name, secret, key } of this.#holders) this.#expectReader(name, secret, [key, key.other]);
    // A job can start on any host at any time.
    for (const { name, files } of hosts)
      for (const [secret, { accept }] of files) this.#expectReader(`the token file on ${name}`, secret, accept);
  }

  /** Rewrites what was there when the command began. */
  reencrypt({ other }: Token, beganAtMs: number): void {
    const data = this.#of(ENCRYPTS);
    if (other !== undefined && (data.get(other.version) ?? 0) <= beganAtMs) data.delete(other.version);
  }

  isReadableWith(version: number | undefined): boolean {
    return [...this.#of(ENCRYPTS).keys()].every((needed) => needed === version);
  }

  #expectReader(name: string, secret: string, keys: readonly (Token | undefined)[]): void {
    for (const version of this.#of(secret).keys()) {
      if (keys.some((key) => key?.version === version)) continue;
      this.#site.world.fail(
        new Violation('readable keys', `${name} lacks version ${version} of ${secret}, which is needed`),
      );
    }
  }

  #listHolders(): Holder[] {
    const daemons = this.#site.instances.flatMap(({ name, service, wrapper }) =>
      (wrapper?.processes ?? []).flatMap(({ tokens }) =>
        tokens.map((key, at) => ({ name, secret: service.secrets[at] ?? '', key })),
      ),
    );
    return [...daemons, ...this.others];
  }

  #of(secret: string): Map<number, number> {
    return this.#needed.get(secret) as Map<number, number>;
  }
}
