/** The versions of a token that the proxy recognizes, and those among them that it accepts. */
import { hash } from 'node:crypto';
import { findDisabled } from '../credentials/disabled-versions.ts';
import type { Tokens } from '../plan.ts';

/** A leak in the middle of a rotation ends two versions at once. */
const ENDED_KEYS = 2;

export class KnownTokens {
  readonly accepted: Tokens['accept'];
  readonly acceptedVersions: readonly number[];
  /** For signatures: the accepted versions, and the last that have ended, which the token file no longer has. */
  readonly keys: Tokens['accept'];
  /** By digest, so that the time of a lookup reveals nothing about a token. */
  readonly #versions: ReadonlyMap<string, number>;
  readonly #others: Tokens['disabled'];

  constructor(accepted: Tokens['accept'], others: Tokens['disabled'], earlier?: KnownTokens) {
    this.accepted = accepted;
    this.#others = others;
    this.acceptedVersions = accepted.map(({ version }) => version);
    const ended =
      earlier?.keys.filter(
        ({ version, token }) => !accepted.some((one) => one.version === version || one.token === token),
      ) ?? [];
    this.keys = [...accepted, ...ended.slice(0, ENDED_KEYS)];
    this.#versions = new Map(this.keys.map(({ token, version }) => [hash('sha256', token), version]));
  }

  /** Also finds a disabled version. */
  versionOf(token: string): number | undefined {
    const digest = hash('sha256', token);
    return this.#versions.get(digest) ?? findDisabled(this.#others, digest);
  }

  /** Whether the token file names this version. The agent can count no other. */
  isListed(version: number): boolean {
    return this.accepts(version) || this.#others.some((one) => one.version === version);
  }

  accepts(version: number | undefined): boolean {
    return version !== undefined && this.acceptedVersions.includes(version);
  }
}
