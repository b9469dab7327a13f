/**
 * V8 sizes its heap by the machine, not by the work. Within an hour, a hub with five hosts would double its memory, mostly for an
 * empty young generation. So a daemon gets spare room only while it is busy or has much data.
 */
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const SAMPLE_MS = 2_000;
/** The processor time in each sample that does not count as load: a third of one core. */
const QUIET_CPU_MS = SAMPLE_MS / 3;
/**
 * A process is loaded once its processor time above `QUIET_CPU_MS` adds up to this much. With a whole core, that takes
 * four seconds. A short burst, such as a step of a rotation or a full collection, stays below it. That matters because
 * even a moment of load costs about 25 MB, of which the allocator keeps a part.
 */
const LOADED_EXCESS_MS = 2_000;
const LARGE_OLD_BYTES = 64 * 1_048_576;
/** The capacity doubles, so it stops at 4 MB. The young generation has two halves of that size. */
const SMALL_YOUNG_BYTES = 3 * 1_048_576;
/**
 * About every 100 seconds, V8 shrinks the heap as if the process were idle. Under load it then grows again, which takes several full
 * collections. Only the delay can be changed at run time: V8 ignores `--no-memory-reducer`, and `--memory-reducer-gc-count` can abort it.
 */
const SHRINK_DELAY_MS = { loaded: 3_600_000, otherwise: 8_000 };
/**
 * V8's best compiler, Turbofan, can need 16 MB for one function, and the allocator keeps that. The second best, Maglev,
 * needs 28 MB for the largest schema validator, so a quiet process does not optimize any function whose name begins
 * with `validate`, as the names of Ajv's generated validators do. Without the budget checks, code from a quiet time
 * would not count its calls, and stay slow under load.
 */
const COMPILER = {
  loaded: '--turbofan --maglev-filter=*',
  otherwise: '--no-turbofan --force-emit-interrupt-budget-checks --maglev-filter=-validate*',
};

/** A slowly growing heap gives V8 no reason to collect it. */
const SPARE_BYTES = 8 * 1_048_576;
const SAMPLES_BETWEEN_SHRINKS = 60;

let isStarted = false;
let collect: NodeJS.GCFunction | undefined;

/** Starts to adjust V8's heap and compilers to the load of this process. Further calls do nothing. */
export function fitHeapToLoad(): void {
  if (isStarted) return;
  isStarted = true;
  let before = process.cpuUsage();
  let excessMs = 0;
  let flags = '';
  let quietSamples = 0;
  let shrunkBytes = 0;
  setInterval(() => {
    const spaces = new Map(getHeapSpaceStatistics().map((space) => [space.space_name, space]));
    // Not its size, which halves whenever V8 releases the unused half, and would allow another doubling.
    const young = spaces.get('new_space');
    const youngCapacity = (young?.space_used_size ?? 0) + (young?.space_available_size ?? 0);
    excessMs = addExcess(excessMs, process.cpuUsage(before).user / 1_000);
    const isLoaded = excessMs >= LOADED_EXCESS_MS || (spaces.get('old_space')?.space_size ?? 0) >= LARGE_OLD_BYTES;
    const growth = isLoaded || youngCapacity < SMALL_YOUNG_BYTES ? 2 : 1;
    const delayMs = isLoaded ? SHRINK_DELAY_MS.loaded : SHRINK_DELAY_MS.otherwise;
    const compiler = isLoaded ? COMPILER.loaded : COMPILER.otherwise;
    const wanted = `--semi-space-growth-factor=${growth} --memory-reducer-delay-ms=${delayMs} ${compiler}`;
    if (wanted !== flags) setFlagsFromString(wanted);
    flags = wanted;
    quietSamples = isLoaded ? 0 : quietSamples + 1;
    if (quietSamples >= SAMPLES_BETWEEN_SHRINKS && getHeapStatistics().total_heap_size >= shrunkBytes + SPARE_BYTES) {
      shrinkHeap();
      [quietSamples, shrunkBytes] = [0, getHeapStatistics().total_heap_size];
    }
    before = process.cpuUsage();
  }, SAMPLE_MS).unref();
}

/**
 * Returns the excess processor time after a sample that used `cpuMs`. A quiet sample reduces it. A sample counts as at
 * most one core, so that the start of the process or one large request is never enough to count as load.
 */
function addExcess(excessMs: number, cpuMs: number): number {
  const sum = excessMs + Math.min(cpuMs, SAMPLE_MS) - QUIET_CPU_MS;
  return Math.min(Math.max(sum, 0), LOADED_EXCESS_MS);
}

/** Collects all garbage, and returns the free pages to the system. It pauses the process, so it suits only a small heap. */
export function shrinkHeap(): void {
  if (collect === undefined) {
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('globalThis.gc') as NodeJS.GCFunction | undefined;
  }
  collect?.({ type: 'major', execution: 'sync', flavor: 'last-resort' });
}
