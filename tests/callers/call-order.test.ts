/** A job's calls travel from services through their agents to the hub, with any delays and wrong clocks on the way. */

import { createTokenCounters, UseDates } from '@rollcall/agent/internal/call-time';
import { CallerList, findUnsettled, historyOf, historyRule, lastCallWith } from '@rollcall/core/internal/callers';
import type { Rotation } from '@rollcall/core/rotation';
import { dateCall } from '@rollcall/hub/internal/call-time';
import fc from 'fast-check';
import { expect, it } from 'vitest';

const OLD = 1;
const NEW = 2;
const SWITCH_MS = Date.UTC(2026, 0, 1);
const timing = { quietWindowMs: 50 * 3_600_000, heartbeatMs: 10_000 };
const rotation = {
  id: 'r',
  terms: { deadlineMs: null },
  from: OLD,
  to: NEW,
  phase: 'observe',
  phaseStartedAtMs: SWITCH_MS,
} as Rotation;
const caller = { address: '10.0.0.7', userAgent: 'nightly/1', host: null };
const tokenOf = (version: number) => ({ secret: 'app', version, role: 'current' }) as never;

/** A message that is `isRepeated` arrives, but its sender does not learn that. */
type Step =
  | { does: 'wait'; ms: number }
  | { does: 'call'; host: number; worker: number; version: number }
  | { does: 'report'; host: number; worker: number; most: number; isRepeated: boolean; delayMs: number }
  | { does: 'heartbeat'; host: number; most: number; isRepeated: boolean; delayMs: number }
  | { does: 'set clock'; host: number; byMs: number }
  | { does: 'restart agent'; host: number; downMs?: number }
  | { does: 'read backlog'; host: number; versions: number[] };

class World {
  /** The true time, which is the hub's. */
  nowMs = SWITCH_MS + 3_600_000;
  readonly callers = new CallerList(historyRule(() => rotation, String));
  readonly hosts = [0, 1].map((id) => new Host(this, `host-${id}/api`));
  #underWay: { atMs: number; arrive: () => void }[] = [];

  send(delayMs: number, arrive: () => void): void {
    this.#underWay = [...this.#underWay, { atMs: this.nowMs + delayMs, arrive }].sort((a, b) => a.atMs - b.atMs);
  }

  wait(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (let next = this.#underWay[0]; next !== undefined && next.atMs <= untilMs; next = this.#underWay[0]) {
      this.#underWay.shift();
      this.nowMs = next.atMs;
      next.arrive();
    }
    this.nowMs = untilMs;
  }

  run(steps: readonly Step[]): this {
    for (const step of steps) {
      if (step.does !== 'wait') this.hosts[step.host]?.perform(step);
      this.wait(step.does === 'wait' ? step.ms : 1);
    }
    return this;
  }

  /** Delivers all that is left, and returns whether the job holds the rotation. */
  holds(): boolean {
    const all = { most: 2, isRepeated: false, delayMs: 0 };
    this.wait(MAX_DELAY_MS);
    for (const host of [0, 1]) {
      this.run([0, 1].map((worker) => ({ does: 'report', host, worker, ...all })));
      this.run([{ does: 'heartbeat', host, ...all }]);
    }
    const terms = { ...timing, rotation, isUnattended: false, delayMs: 0, nowMs: this.nowMs + timing.quietWindowMs };
    return findUnsettled(this.callers.kept(), terms).length > 0;
  }
}

class Host {
  readonly #world: World;
  readonly #verifier: string;
  readonly #workers = [0, 1].map(() => new Map<number, { firstUs: number; lastUs: number }>());
  readonly #clock = {
    now: () => this.#world.nowMs + this.#skewMs,
    uptime: () => this.#world.nowMs,
    monotonic: () => this.#world.nowMs - this.#startMs,
  };
  #skewMs = 0;
  #startMs = 0;
  #agent;

  constructor(world: World, verifier: string) {
    this.#world = world;
    this.#verifier = verifier;
    this.#agent = this.#start();
  }

  #start(kept?: Parameters<typeof createTokenCounters>[1]) {
    this.#startMs = this.#world.nowMs;
    const counters = createTokenCounters(
      (n) => new Uint8Array(n),
      kept,
      () => true,
      this.#clock,
    );
    counters.hold([OLD, NEW].map(tokenOf));
    return { counters, dates: new UseDates(this.#clock), answer: { hubMs: this.#startMs - 40, receivedMs: 0 } };
  }

  perform(step: Step): void {
    if (step.does === 'set clock') this.#skewMs += step.byMs;
    if (step.does === 'restart agent') this.#restart(step.downMs);
    if (step.does === 'read backlog') this.#readBacklog(step.versions);
    if (step.does === 'report') this.#report(step);
    if (step.does === 'heartbeat') this.#heartbeat(step);
    if (step.does !== 'call') return;
    const uses = this.#workers[step.worker];
    const atUs = this.#workerUs(step.worker);
    uses?.set(step.version, { firstUs: uses.get(step.version)?.firstUs ?? atUs, lastUs: atUs });
  }

  #restart(downMs = 0): void {
    const kept = this.#agent.counters.encode(true);
    this.#world.nowMs += downMs;
    this.#agent = this.#start(kept);
  }

  #readBacklog(versions: readonly number[]): void {
    const nowMs = this.#clock.monotonic();
    for (const [position, version] of versions.entries()) {
      const time = { latestMs: nowMs, firstMs: nowMs, order: { source: 'log', position } };
      this.#agent.counters.note([tokenOf(version)], {
        ...caller,
        route: '',
        declaredHost: null,
        atMs: this.#clock.now(),
        time,
      });
    }
  }

  #workerUs(worker: number): number {
    return 1_000 * (this.#world.nowMs - SWITCH_MS + worker * 77_000);
  }

  #report({ worker, most, isRepeated, delayMs }: Step & { does: 'report' }): void {
    const uses = [...(this.#workers[worker] ?? [])].slice(-most);
    if (!isRepeated) for (const [version] of uses) this.#workers[worker]?.delete(version);
    const clock = { id: `worker-${worker}`, nowUs: this.#workerUs(worker), unixMs: this.#clock.now() };
    this.#world.send(delayMs, () => {
      for (const [version, times] of uses) {
        const seen = { ...caller, route: '', declaredHost: null, atMs: this.#clock.now() };
        this.#agent.counters.note([tokenOf(version)], { ...seen, time: this.#agent.dates.date(times, clock) });
      }
    });
  }

  #heartbeat({ most, isRepeated, delayMs }: Step & { does: 'heartbeat' }): void {
    const { counters, answer } = this.#agent;
    const reports = counters.reports(most);
    if (!isRepeated) counters.reported(reports);
    const body = {
      sentAt: new Date(this.#clock.now()).toISOString(),
      clock: { nowMs: this.#clock.monotonic(), answer },
    };
    const world = this.#world;
    const verifier = this.#verifier;
    world.send(delayMs, () => {
      for (const sample of reports.flatMap(({ samples }) => samples)) {
        const { atMs, time } = dateCall(verifier, sample, { body, nowMs: world.nowMs, reportedUntilMs: 0 });
        const call = { ...caller, verifier, version: sample.version, atMs, sinceMs: time.firstMs, time };
        world.callers.note(historyOf(call, timing, rotation));
      }
    });
  }
}

const MAX_DELAY_MS = 20_000;
const either = fc.constantFrom(0, 1);
const message = {
  host: either,
  most: fc.constantFrom(1, 2),
  isRepeated: fc.boolean(),
  delayMs: fc.constantFrom(0, 3, 150, MAX_DELAY_MS),
};
const delays: fc.Arbitrary<Step>[] = [
  fc.record({ does: fc.constant('wait'), ms: fc.constantFrom(1, 100, 3_000, 600_000) }),
  fc.record({ does: fc.constant('report'), worker: either, ...message }),
  fc.record({ does: fc.constant('heartbeat'), ...message }),
  fc.record({
    does: fc.constant('set clock'),
    host: either,
    byMs: fc.constantFrom(-86_400_000, -60_000, 500, 86_400_000),
  }),
];
const faults: fc.Arbitrary<Step>[] = [...delays, fc.record({ does: fc.constant('restart agent'), host: either })];
const callWith = (...versions: number[]): fc.Arbitrary<Step> =>
  fc.record({ does: fc.constant('call'), host: either, worker: either, version: fc.constantFrom(...versions) });
const some = (...steps: fc.Arbitrary<Step>[]) => fc.array(fc.oneof(...steps), { maxLength: 12, size: 'max' });
const holds = (...steps: (Step | Step[])[]) => new World().run(steps.flat()).holds();
const call = (version: number, host = 0): Step => ({ does: 'call', host, worker: 0, version });
const wait = (ms: number): Step => ({ does: 'wait', ms });
const options = { numRuns: 500 };

it('holds a job whose last call had the old version', () => {
  const property = fc.property(
    some(...faults, callWith(OLD, NEW)),
    callWith(NEW),
    some(...faults),
    callWith(OLD),
    some(...faults),
    (before, current, between, old, after) => holds(before, current, between, old, after),
  );
  fc.assert(property, options);
});

it('settles a job that one process has seen with the new version a millisecond after the old one', () => {
  const property = fc.property(
    some(...faults, fc.constant(call(OLD))),
    some(...faults),
    (before, after) => !holds(before, call(OLD), call(NEW), after),
  );
  fc.assert(property, options);
});

it('settles a repaired job at any host, if its calls are further apart than the messages were under way', () => {
  const late = delays.slice(0, 3);
  const skews = some(...delays.slice(3));
  const property = fc.property(
    skews,
    some(...late, callWith(OLD)),
    callWith(OLD),
    callWith(NEW),
    some(...late),
    (set, before, old, repaired, after) => !holds(set, before, old, wait(3 * MAX_DELAY_MS), repaired, after),
  );
  fc.assert(property, options);
});

it('settles a repaired job with its next run after any faults', () => {
  const property = fc.property(
    some(...faults, callWith(OLD)),
    callWith(OLD),
    callWith(NEW),
    some(...faults),
    callWith(NEW),
    (before, old, repaired, after, next) => {
      const world = new World().run([...before, old, wait(3 * MAX_DELAY_MS), repaired, ...after]);
      world.holds();
      return !world.run([wait(60_000), next]).holds();
    },
  );
  fc.assert(property, options);
});

it('settles a repaired job whose old call waited on the disk of a stopped agent', () => {
  const report: Step = { does: 'report', host: 0, worker: 0, most: 1, isRepeated: false, delayMs: 0 };
  const restart: Step = { does: 'restart agent', host: 0, downMs: 600_000 };
  expect(holds(call(OLD), report, wait(5_000), call(NEW, 1), restart)).toBe(false);
  expect(holds(call(NEW, 1), wait(5_000), call(OLD), report, restart)).toBe(true);
});

it.each([
  [[NEW, OLD], true],
  [[NEW, OLD, NEW], true],
  [[OLD, OLD, NEW, NEW], false],
])('judges the versions %j in log lines without times by their order', (versions, expected) => {
  expect(holds({ does: 'read backlog', host: 0, versions })).toBe(expected);
});

it('names the verifier that saw the old version, if the order is unknown', () => {
  const world = new World().run([call(OLD, 0), call(NEW, 1)]);
  expect(world.holds()).toBe(true);
  expect(world.callers.kept().map((one) => lastCallWith(OLD, one)?.verifier)).toEqual(['host-0/api']);
});

it('suspects a second program if the versions alternated, although one report has all calls', () => {
  expect(holds(call(NEW), wait(600_000), call(OLD), wait(600_000), call(NEW))).toBe(true);
  expect(holds(call(OLD), wait(600_000), call(OLD), wait(600_000), call(NEW))).toBe(false);
});
