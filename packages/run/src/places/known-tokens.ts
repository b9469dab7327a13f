/** The versions of a token that the proxy recognizes, and those among them that it accepts. */
import { hash } from 'node:crypto';
import type { Tokens } from '../plan.ts';

/** A leak in the middle of a rotation ends two versions at once. */
const ENDED_KEYS = 2;

export class KnownTokens {
  readonly accepted: Tokens['accept'];
  readonly acceptedVersions: readonly number[];
  /** For signatures: the accepted versions, and the last that have ended, of which the token file has only digests. */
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
    this.#versions = new Map([
      ...others.map(({ sha256, version }) => [sha256, version] as const),
      ...this.keys.map(({ token, version }) => [hash('sha256', token), version] as const),
    ]);
  }

  /** Also finds a disabled version. */
  versionOf(token: string): number | undefined {
    return this.#versions.get(hash('sha256', token));
  }

  /** Whether the token file names this version. The agent can count no other. */
  isListed(version: number): boolean {
    return this.accepts(version) || this.#others.some((one) => one.version === version);
  }

  accepts(version: number | undefined): boolean {
    return version !== undefined && this.acceptedVersions.includes(version);
  }
}
