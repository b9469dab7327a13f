/**
 * Encodes "claims", the messages between the agent and the wrapper (the `rollcall run` process, which starts a program
 * and passes it a secret). A claim is a read lock on one byte of a file, and the offset of that byte is the message.
 * Making a claim therefore needs neither write access nor a running agent, and the kernel removes the claim when its
 * last holder exits.
 *
 * From the highest bits down, the offset contains the kind (4 bits), `version` (26), `detail` (9), `id` (22) and a zero
 * bit. A kind is encoded as its position in `kinds`, so new kinds must be added at the end.
 */

const kinds = [
  /**
   * The process has this version, or two versions (see `holding.ts`). The program and its children inherit the lock.
   */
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
  /** The wrapper on the port `id` refuses callers that send an accepted token in a different part of the request. */
  'misplaced',
  /** This and the next two kinds describe a program that waits for restart slots. See `program-claims.ts`. */
  'text',
  'measured',
  'state',
  /** From the agent: the program `id` has a restart slot, and may restart now. */
  'turn',
  /** From the agent: it has seen how the program `id` exited. */
  'noted',
  /** The program `id` can re-encrypt. `version` identifies the last instruction to do so, and `detail` is its state. */
  'reencrypts',
  /** From the agent: the program `id` may re-encrypt now. `version` identifies this instruction. */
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
  /** Connections from before the port `id` was diverted to a front still reach the program directly. */
  'bypassed',
  /** The wrapper on the port `id` re-signs JWTs. */
  'signs',
  /** Accompanies `misplaced`: a piece of the name of the location in which the token was sent. See `port-claims.ts`. */
  'place',
  /** The program behind the port `id` uses TLS in a way that the wrapper or front cannot serve. */
  'tls',
  /** The program behind the port `id` no longer answers HTTP. */
  'not_http',
] as const;

/**
 * The offset has only four bits for the kind. All kinds from `order` on share the last value, which an agent of 0.4.0
 * ignores. They are distinguished by the bits of `detail`, so they cannot carry a detail of their own.
 */
const LAST_SLOT = 15;

export interface Claim {
  readonly kind: (typeof kinds)[number];
  readonly version: number;
  /** Usually a process id. */
  readonly id: number;
  readonly detail?: number;
}

/** The `detail` that stands in for an exit status if the program did not answer. */
export const NO_ANSWER = 256;
/** The number of possible ids, which equals the limit of Linux for process ids. */
export const CLAIM_IDS: number = 2 ** 22;
/** All claims have an offset below this. */
export const CLAIMS_END: bigint = 1n << 62n;

/** Returns the offset of the byte to lock for a claim. Offsets are even, because the kernel merges adjacent locks. */
export function encodeClaim({ kind, version, id, detail = 0 }: Claim): bigint {
  const index = kinds.indexOf(kind);
  const [slot, rest] = index < LAST_SLOT ? [index, detail] : [LAST_SLOT, index - LAST_SLOT];
  return (BigInt(slot) << 58n) | (BigInt(version) << 32n) | (BigInt(rest) << 23n) | (BigInt(id) << 1n);
}

/** Returns the claim at a lock's offset, or `undefined` for a kind that a later release has added. */
export function decodeClaim(offset: bigint): Claim | undefined {
  const read = (from: bigint, bits: number): number => Number(BigInt.asUintN(bits, offset >> from));
  const slot = read(58n, 4);
  const rest = read(23n, 9);
  const [kind, detail] = slot < LAST_SLOT ? [kinds[slot], rest] : [kinds[slot + rest], 0];
  return kind && { kind, version: read(32n, 26), id: read(1n, 22), detail };
}
