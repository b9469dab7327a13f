/** Reads the usage metric of one server during a rotation, and reports it as the uses of the version in the secondary. */
import { encodeBase64url } from '@rollcall/core/bytes';
import type { Clock, Random } from '@rollcall/core/ports';
import { type CalibrationPorts, type Count, calibrate, continueCount, usesOf } from './usage-metric.ts';

interface MetricPorts extends CalibrationPorts {
  readonly clock: Pick<Clock, 'sleep' | 'monotonic'>;
  readonly random: Random;
  readonly currentRun: () => Promise<string>;
}

const ID_BYTES = 16;
const CALIBRATE_AGAIN_MS = { first: 2_000, longest: 900_000 } as const;
/** One slow page must not alert an operator. The hub already waits meanwhile, because it gets no count. */
const FAILURES_BEFORE_PROBLEM = 3;

/** Lasts for one assignment, because the next one puts another version into the secondary. */
export class MetricWatch {
  readonly #ports: MetricPorts;
  #count: Count | undefined;
  /** The last attempt has succeeded, so `#count` is up to date. */
  #isCurrent = false;
  #failures = 0;
  #cause: string | undefined;
  #isReadDue = true;
  #calibrateAtMs = 0;

  constructor(ports: MetricPorts, stored?: Count) {
    this.#ports = ports;
    this.#count = stored;
  }

  /** The count to store. */
  get count(): Count | undefined {
    return this.#count;
  }

  /** The number of uses under a counter id, or `undefined` while that is unknown. */
  get uses(): { readonly id: string; readonly count: number } | undefined {
    return this.#count && this.#isCurrent ? { id: this.#count.id, count: usesOf(this.#count) } : undefined;
  }

  /** Why the metric has been unusable for a while. */
  get problem(): string | undefined {
    return this.#failures >= FAILURES_BEFORE_PROBLEM ? this.#cause : undefined;
  }

  /** Makes the next step read the counter. */
  requestReading(): void {
    this.#isReadDue = true;
  }

  /** Makes the next step repeat a failed calibration without further delay. */
  retryNow(): void {
    this.#calibrateAtMs = 0;
    this.#isReadDue = true;
  }

  /** Begins a count, or continues it, if either is due. */
  async step(): Promise<void> {
    if (this.#count !== undefined && this.#isReadDue) await this.#read(this.#count);
    if (this.#count === undefined && this.#ports.clock.monotonic() >= this.#calibrateAtMs) await this.#calibrate();
  }

  async #read(count: Count): Promise<void> {
    this.#isReadDue = false;
    const reading = await this.#ports.read();
    if (reading.kind === 'failed') return this.#fail(reading.cause);
    const run = await this.#ports.currentRun();
    this.#succeed(continueCount(count, { value: reading.value, run }, !this.#isCurrent));
  }

  async #calibrate(): Promise<void> {
    const { clock, random, currentRun } = this.#ports;
    const run = await currentRun();
    const result = await calibrate(this.#ports);
    if ('baseline' in result) {
      const { baseline } = result;
      return this.#succeed({ id: encodeBase64url(random(ID_BYTES)), run, baseline, latest: baseline });
    }
    const { first, longest } = CALIBRATE_AGAIN_MS;
    this.#calibrateAtMs = clock.monotonic() + Math.min(longest, first * 2 ** this.#failures);
    this.#fail(result.cause);
  }

  #succeed(count: Count | undefined): void {
    this.#count = count;
    this.#isCurrent = true;
    this.#failures = 0;
  }

  #fail(cause: string): void {
    this.#isCurrent = false;
    this.#failures += 1;
    this.#cause = cause;
  }
}
