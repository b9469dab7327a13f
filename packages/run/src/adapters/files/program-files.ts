/**
 * The wrapper's side of `rollcall run --file`. A managed file is one of the program's own files, in which the agent
 * replaces the secret. Before the wrapper starts the program, it asks the agent to write a version to these files, and
 * reads them until that version appears. It asks through claims, which are file locks that the agent reads: `awaits`
 * requests a version, and `reads` keeps the files at the version of the running program.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { RollcallError } from '@rollcall/core/errors';
import {
  fileIdOf,
  findCopies,
  locate,
  nameOfHash,
  namesHash,
  namesSetting,
  rewrite,
  type SharedFile,
  valueIn,
} from '@rollcall/core/internal/managed-files';
import type { Claim } from '@rollcall/core/internal/run';
import { holdingOfToken } from '../../credentials/choose-token.ts';
import type { RunSecret, Token, Tokens } from '../../plan.ts';
import { type HeldClaims, openClaims, readClaims } from './claim-locks.ts';
import { attempt, readSharedFiles, readTokens } from './usable-files.ts';

/** A file that does not contain the requested version. */
export interface Outdated {
  readonly path: string;
  /** The version (or pair of versions) that the file contains instead, if that one is accepted. */
  readonly holding: number | undefined;
}

const WAIT_MS = 10_000;
const POLL_MS = 25;

/** The managed files of one program, for one secret. */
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

  /** Tells the agent which version the running program uses, so that the agent keeps the files at that version. */
  follow(token: Token | undefined): void {
    if (token === undefined || token === this.#running) return;
    this.#running = token;
    this.#claim();
  }

  /**
   * Throws `run_file_outdated` if a file contains another version than `token` and no agent can change that now, or if
   * the program would inherit a hash of the old version in an environment variable.
   */
  assertManaged(token: Token): void {
    // A file that only systemd can read is assumed to contain the version of the running program.
    const isChanging = this.#running !== undefined && holdingOfToken(this.#running) !== holdingOfToken(token);
    const unread = readSharedFiles(this.#secret).filter(
      ({ path }) => isChanging && this.#listPaths().includes(path) && !attempt(() => readFileSync(path)),
    );
    const stuck = [...this.#listOutdated(token), ...unread].find(({ path }) => !this.#isManaged(path));
    if (stuck !== undefined) throw new RollcallError('run_file_outdated', { cause: stuck.path });
    const inherited = isChanging ? this.#findInheritedHash() : undefined;
    if (inherited !== undefined)
      throw new RollcallError('run_file_outdated', { cause: `the variable ${inherited} would keep its old hash` });
  }

  /**
   * Returns the name of an environment variable with a hash of the secret, which the wrapper would pass on unchanged.
   */
  #findInheritedHash(): string | undefined {
    const names = readSharedFiles(this.#secret)
      .filter(({ path }) => this.#listPaths().includes(path))
      .flatMap(({ places }) => places.map(({ name }) => name));
    return Object.keys(process.env).find((variable) => namesSetting(names, nameOfHash(variable)));
  }

  /**
   * Asks the agent to write `token` to the files, and waits up to 10 seconds while an agent can do so. Resolves to a
   * file that still lacks this version, or to `undefined` if all files contain it.
   */
  async request(token: Token): Promise<Outdated | undefined> {
    this.#awaited = token;
    this.#claim();
    const endMs = performance.now() + WAIT_MS;
    let hasLostAgent = false;
    while (performance.now() < endMs) {
      // Keep waiting if the agent disappears during a restart. A restart begins only while an agent runs, and the next
      // agent needs a moment before it claims the files again.
      hasLostAgent ||= this.#running !== undefined && !this.#hasAgent();
      const outdated = this.#listOutdated(token);
      if (outdated.length === 0 || !(hasLostAgent || outdated.some(({ path }) => this.#isManaged(path)))) break;
      await sleep(POLL_MS);
    }
    [this.#awaited, this.#running] = [undefined, token];
    this.#claim();
    return this.#listOutdated(token)[0];
  }

  /**
   * Returns the files that do not contain `token`. An unmanaged file that contains no version at all is skipped,
   * because it belongs to another secret.
   */
  #listOutdated(token: Token): Outdated[] {
    const tokens = readTokens(this.#secret);
    const managed = readSharedFiles(this.#secret);
    return this.#listPaths().flatMap((path) => {
      const shared = managed.find((file) => file.path === path);
      // If the wrapper cannot read the file, neither can the program. This happens when only systemd reads it.
      const content = attempt(() => readFileSync(path));
      if (content === undefined || hasToken(content, token, tokens, shared)) return [];
      const holdings = tokens?.accept.flatMap((one) => [one, ...tokens.accept.map((other) => ({ ...one, other }))]);
      const found = holdings?.find((one) => hasToken(content, one, tokens, shared));
      return (found ?? shared) !== undefined || this.#isManaged(path)
        ? { path, holding: found && holdingOfToken(found) }
        : [];
    });
  }

  #claim(): void {
    const claimsOf = (kind: Claim['kind'], token: Token | undefined): Claim[] =>
      token ? this.#listPaths().map((path) => ({ kind, version: holdingOfToken(token), id: fileIdOf(path) })) : [];
    this.#claims.set([...claimsOf('awaits', this.#awaited), ...claimsOf('reads', this.#running)]);
  }

  #listPaths(): string[] {
    return this.#paths.map((path) => attempt(() => realpathSync(path)) ?? path);
  }

  #hasAgent(): boolean {
    return readClaims(this.#secret.path).some(({ kind }) => kind === 'tracks');
  }

  #isManaged(path: string): boolean {
    return readClaims(this.#secret.path).some(({ kind, id }) => kind === 'manages' && id === fileIdOf(path));
  }
}

/**
 * Returns whether a file contains the secret, and writing `wantedToken` would change nothing. For a file with a hash,
 * it relies on the version that the agent has recorded in `shared`.
 */
function hasToken(content: Buffer, wantedToken: Token, tokens: Tokens | undefined, shared?: SharedFile): boolean {
  if (shared?.places.some(({ name }) => namesHash(name))) return shared.holding === holdingOfToken(wantedToken);
  const { token, other } = wantedToken;
  const sought = { values: (tokens?.accept ?? [{ token }]).map((one) => valueIn(one.token)), list: tokens?.list };
  const found = attempt(() => findCopies(content, sought)) ?? [];
  const copies = shared ? locate(found, shared.places, () => true).copies : found.filter(({ opening }) => !opening);
  const wanted = attempt(() => rewrite(content, copies, sought, valueIn(token), other && valueIn(other.token)));
  return wanted?.equals(content) === true && copies.some(({ opening }) => !opening);
}
