/** The locked-memory limit of this process, which older kernels apply to BPF objects. */
import { release } from 'node:os';
import { chargesLockedMemory } from '../../divert/locked-memory.ts';
import { libc } from '../system/libc.ts';

const RLIMIT_MEMLOCK = 8;
const UNLIMITED = 2n ** 64n - 1n;

/** Raises the limit as far as this process may, until the result is disposed. */
export function raiseMemoryLimit(): Disposable {
  const before = readLimits();
  const hard = before.readBigUInt64LE(8);
  const setTo = (limit: bigint): boolean =>
    libc().setrlimit(RLIMIT_MEMLOCK, Buffer.from(BigUint64Array.of(limit, limit).buffer)) === 0;
  if (!setTo(UNLIMITED)) setTo(hard);
  return { [Symbol.dispose]: () => void libc().setrlimit(RLIMIT_MEMLOCK, before) };
}

/** Returns the limit in KiB if the kernel applies one to the BPF objects of this process. */
export function findMemoryLimitKib(): bigint | undefined {
  const limit = readLimits().readBigUInt64LE(0);
  return chargesLockedMemory(release()) && limit !== UNLIMITED ? limit / 1_024n : undefined;
}

function readLimits(): Buffer {
  const limits = Buffer.alloc(16);
  libc().getrlimit(RLIMIT_MEMLOCK, limits);
  return limits;
}
