/** Spares the regular check from reading files that it has verified before, and that nobody has touched since. */
import { areIdentical } from '../reports/memoize.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { TokenFileStorage } from './ports.ts';

interface Verified {
  /** Everything besides the files that the status depends on. */
  readonly inputs: readonly unknown[];
  readonly status: TokenFileState;
  /** From before the check, so that it cannot hide a change during the check. */
  readonly before: Fingerprint;
}

interface Fingerprint {
  readonly paths: readonly string[];
  readonly value: string;
}

/** With `unchanged`, no check is needed. Otherwise, pass its result to `remember`. */
type Recalled = { readonly unchanged: TokenFileState } | { readonly remember: (status: TokenFileState) => void };

export class VerifiedFiles {
  readonly #files: TokenFileStorage;
  readonly #known = new WeakMap<object, Verified>();

  constructor(files: TokenFileStorage) {
    this.#files = files;
  }

  async recall(config: { readonly path: string }, inputs: readonly unknown[]): Promise<Recalled> {
    const last = this.#known.get(config);
    const isKnown = last !== undefined && areIdentical(last.inputs, inputs);
    if (isKnown && last.before.value === (await this.#files.fingerprint?.(last.before.paths)))
      return { unchanged: last.status };
    this.forget(config);
    const before = await this.#takeFingerprint(config.path);
    return {
      remember: (status) => {
        if (before !== undefined && status.state === 'reloaded' && status.problem === undefined)
          this.#known.set(config, { inputs, status, before });
      },
    };
  }

  /** A status and its inputs contain tokens, which must not stay in memory after the host has lost them. */
  forget(config: object): void {
    this.#known.delete(config);
  }

  /** Of the link, its directory and each file. */
  async #takeFingerprint(path: string): Promise<Fingerprint | undefined> {
    const names = this.#files.fingerprint && (await this.#files.list(path).catch(() => undefined));
    if (names === undefined || names.length > MOST_FILES) return undefined;
    const paths = [path, `${path}/.`, ...names.map((name) => `${path}/${name}`)];
    const value = await this.#files.fingerprint?.(paths);
    return value === undefined ? undefined : { paths, value };
  }
}

/** The owner of the directory can add any number. */
const MOST_FILES = 64;
