/**
 * What the processes of `rollcall run` tell the agent. A claim is a read lock on one byte of a file, and the offset of
 * that byte is its content. So it needs no write access and no running agent, and the kernel ends it with its last holder.
 */
const kinds = [
  /** The process has this version, or these two: see `holding.ts`. The program and its children inherit the lock. */
  'holds',
  /** This wrapper will restart the program to which it gave this version. */
  'restarts',
  /** A wrapper checks tokens. `id` is a random number that its reports repeat. */
  'proxies',
  /** The program did not start with this version. `detail` is its exit status, or `NO_ANSWER`. */
  'failed',
  /** The program refused the version that it was started with. */
  'refused',
  /** The program listens beyond loopback, on the port `id`. */
  'exposed',
  /** An agent tracks the processes of this token file. */
  'tracks',
  /** The wrapper cannot see which addresses listen on the port `id`. */
  'unlisted',
  /** The wrapper on the port `id` refuses callers who send an accepted token in another place. */
  'misplaced',
  /** These three describe a program that takes turns to restart: see `program-claims.ts`. */
  'text',
  'measured',
  'state',
  /** From the agent: the program `id` may restart now. */
  'turn',
  /** From the agent: it has seen how the program `id` ended. */
  'noted',
  /** The program `id` can re-encrypt. `version` is the last order, and `detail` the state of that. */
  'reencrypts',
  /** From the agent: the program `id` may re-encrypt now. `version` is the order. */
  'order',
  /** The wrapper on the port `id` has refused requests that the program might have accepted. */
  'declines',
  /** The program behind the port `id` has accepted callers with other credentials. */
  'shares',
  /** Since its restart with another version, the program behind the port `id` refuses some of those callers. */
  'drops',
  /** The program behind the port `id` has accepted a request in which the wrapper could not look for the secret. */
  'unread',
  /** The program behind the port `id` accepts a version that it was not started with. */
  'keeps',
  /** A wrapper starts its program once the managed file `id` has this version. */
  'awaits',
  /** A program has started with this version in the managed file `id`. */
  'reads',
  /** From the agent: it updates this secret in the file `id`. */
  'manages',
  /** Connections from before a diversion still reach the program at the port `id` directly. */
  'bypassed',
  /** The wrapper on the port `id` signs JWTs anew. */
  'signs',
  /** Beside `misplaced`: a piece of the name of that place. See `port-claims.ts`. */
  'place',
  /** The program behind the port `id` uses TLS in a way that the wrapper or front cannot serve. */
  'tls',
  /** The program behind the port `id` no longer answers HTTP. */
  'not_http',
] as const;

/**
 * The offset has four bits for the kind. All kinds from `order` on share the last value, which an agent of 0.4.0 ignores.
 * The bits of `detail` tell them apart, so they have no detail of their own.
 */
const LAST_SLOT = 15;

export interface Claim {
  readonly kind: (typeof kinds)[number];
  readonly version: number;
  /** Usually a process id. */
  readonly id: number;
  readonly detail?: number;
}

export const NO_ANSWER = 256;
/** The limit of Linux for process ids. */
export const CLAIM_IDS: number = 2 ** 22;
export const CLAIMS_END: bigint = 1n << 62n;

/** Offsets are even, because the kernel merges adjacent locks. */
export function encodeClaim({ kind, version, id, detail = 0 }: Claim): bigint {
  const index = kinds.indexOf(kind);
  const [slot, rest] = index < LAST_SLOT ? [index, detail] : [LAST_SLOT, index - LAST_SLOT];
  return (BigInt(slot) << 58n) | (BigInt(version) << 32n) | (BigInt(rest) << 23n) | (BigInt(id) << 1n);
}

/** `undefined` for a kind that a later release has added. */
export function decodeClaim(offset: bigint): Claim | undefined {
  const read = (from: bigint, bits: number): number => Number(BigInt.asUintN(bits, offset >> from));
  const slot = read(58n, 4);
  const rest = read(23n, 9);
  const [kind, detail] = slot < LAST_SLOT ? [kinds[slot], rest] : [kinds[slot + rest], 0];
  return kind && { kind, version: read(32n, 26), id: read(1n, 22), detail };
}
