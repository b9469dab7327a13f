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
] as const;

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
  return (BigInt(kinds.indexOf(kind)) << 58n) | (BigInt(version) << 32n) | (BigInt(detail) << 23n) | (BigInt(id) << 1n);
}

/** `undefined` for a kind that a later release has added. */
export function decodeClaim(offset: bigint): Claim | undefined {
  const read = (from: bigint, bits: number): number => Number(BigInt.asUintN(bits, offset >> from));
  const kind = kinds[read(58n, 4)];
  return kind && { kind, version: read(32n, 26), id: read(1n, 22), detail: read(23n, 9) };
}
