/** The versions of a token that the proxy recognizes, and those among them that it accepts. */
import { hash } from 'node:crypto';
import type { Tokens } from '../plan.ts';

export class KnownTokens {
  readonly accepted: Tokens['accept'];
  readonly acceptedVersions: readonly number[];
  /** By digest, so that the time of a lookup reveals nothing about a token. */
  readonly #versions: ReadonlyMap<string, number>;

  constructor(accepted: Tokens['accept'], others: Tokens['disabled']) {
    this.accepted = accepted;
    this.acceptedVersions = accepted.map(({ version }) => version);
    this.#versions = new Map([
      ...others.map(({ sha256, version }) => [sha256, version] as const),
      ...accepted.map(({ token, version }) => [hash('sha256', token), version] as const),
    ]);
  }

  /** Also finds a disabled version. */
  versionOf(token: string | undefined): number | undefined {
    return token === undefined ? undefined : this.#versions.get(hash('sha256', token));
  }

  accepts(version: number | undefined): boolean {
    return version !== undefined && this.acceptedVersions.includes(version);
  }
}
