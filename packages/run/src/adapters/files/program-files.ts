/** The managed files of `--file`. The wrapper asks the agent for a version there, and reads the files to see that it has come. */
import { readFileSync, realpathSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileIdOf, findCopies, rewrite, valueIn } from '@rollcall/core/internal/managed-files';
import type { Claim } from '@rollcall/core/internal/run';
import { holdingOfToken } from '../../credentials/choose-token.ts';
import type { RunSecret, Token, Tokens } from '../../plan.ts';
import { type HeldClaims, openClaims, readClaims } from './claim-locks.ts';
import { attempt, readTokens } from './usable-files.ts';

const WAIT_MS = 10_000;
const LOOK_MS = 25;

/** For one secret. */
export class ProgramFiles {
  readonly #secret: RunSecret;
  readonly #paths: readonly string[];
  readonly #claims: HeldClaims;
  #awaited: Token | undefined;
  #running: Token | undefined;

  constructor(secret: RunSecret, paths: readonly string[]) {
    this.#secret = secret;
    this.#paths = paths;
    this.#claims = openClaims(secret);
  }

  /** Keeps the files at the version of the program. */
  follow(token: Token | undefined): void {
    if (token === undefined || token === this.#running) return;
    this.#running = token;
    this.#claim();
  }

  /** Resolves to a file that still has another accepted version, if there is one. */
  async request(token: Token): Promise<{ readonly path: string; readonly version: number } | undefined> {
    this.#awaited = token;
    this.#claim();
    const listBehind = (): string[] => this.#listPaths().filter((path) => this.#has(path, token) === false);
    const endMs = performance.now() + WAIT_MS;
    while (listBehind().some((path) => this.#isManaged(path)) && performance.now() < endMs) await sleep(LOOK_MS);
    [this.#awaited, this.#running] = [undefined, token];
    this.#claim();
    const others = readTokens(this.#secret)?.accept.filter(({ version }) => version !== token.version) ?? [];
    const hasOther = (path: string, other: Token): boolean =>
      [other, { ...other, other: token }].some((one) => this.#has(path, one));
    return listBehind().flatMap((path) =>
      others.filter((one) => hasOther(path, one)).map((one) => ({ ...one, path })),
    )[0];
  }

  #claim(): void {
    const claimsOf = (kind: Claim['kind'], token: Token | undefined): Claim[] =>
      token ? this.#listPaths().map((path) => ({ kind, version: holdingOfToken(token), id: fileIdOf(path) })) : [];
    this.#claims.set([...claimsOf('awaits', this.#awaited), ...claimsOf('reads', this.#running)]);
  }

  #listPaths(): string[] {
    return this.#paths.map((path) => attempt(() => realpathSync(path)) ?? path);
  }

  #isManaged(path: string): boolean {
    return readClaims(this.#secret.path).some(({ kind, id }) => kind === 'manages' && id === fileIdOf(path));
  }

  /** `undefined` if the program cannot read the file either, as when only systemd does. */
  #has(path: string, token: Token): boolean | undefined {
    const content = attempt(() => readFileSync(path));
    return content && attempt(() => hasToken(content, token, readTokens(this.#secret))) === true;
  }
}

function hasToken(content: Buffer, token: Token, tokens: Tokens | undefined): boolean {
  const sought = { values: (tokens?.accept ?? [token]).map((one) => valueIn(one.token)), list: tokens?.list };
  const wanted = rewrite(content, sought, valueIn(token.token), token.other && valueIn(token.other.token));
  return findCopies(content, sought).length > 0 && wanted.equals(content);
}
