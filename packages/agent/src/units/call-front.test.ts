/** The turn of a unit whose front runs on demand, against a small model of systemd and that front. */

import {
  followUnit,
  NEW_UNIT,
  type UnitFacts,
  type UnitFile,
  type UnitMemory,
} from '@rollcall/restarts/internal/units';
import type { FrontState } from '@rollcall/run/internal/fronts';
import { expect, it } from 'vitest';
import { type Call, callFront, PROVEN_WITHIN_MS, START_EVERY_MS, seeCalledFront } from './call-front.ts';
import { orderOf } from './order-front.ts';

class Host {
  nowMs = 1_000_000;
  memory: UnitMemory = NEW_UNIT;
  file: UnitFile = {
    ...{ name: 'file', path: '/etc/app.env', holding: 1, wanted: 1, accepted: [1, 2], writes: 0, modifiedAtMs: 0 },
    ...{ isStuck: false, isUrgent: false },
  };
  hasTurn = true;
  /** What a start of the front leads to. */
  starts: 'diverting' | 'deaf' | 'absent' = 'diverting';
  front: Host['starts'] = 'absent';
  /** The server exits with this version. */
  failsWith: number | undefined;
  lacksFront = false;
  call: Call | undefined;
  #run = { number: 1, version: 1 };
  #events: string[] = [];

  /** Returns what has happened, without repetitions. */
  pass(seconds: number, changes: Partial<UnitFile> = {}): string {
    [this.file, this.#events] = [{ ...this.file, ...changes }, []];
    for (let left = seconds; left > 0; left -= 1, this.nowMs += 1_000) this.#poll();
    return this.#events.filter((event, at) => event !== this.#events[at - 1]).join();
  }

  #answer(facts: UnitFacts): FrontState | undefined {
    if (this.call === undefined || this.front === 'absent') return undefined;
    const { step } = orderOf(this.memory, [this.file], facts);
    return { isDiverted: this.front === 'diverting', [step === 'drain' ? 'drained' : 'serving']: facts.invocation };
  }

  #poll(): void {
    const { nowMs, hasTurn } = this;
    const files = [this.file];
    const facts: UnitFacts = {
      ...{ state: this.#run.version === this.failsWith ? 'failed' : 'running', invocation: `run-${this.#run.number}` },
      ...{ isJob: false, isOnDemand: false, isQueued: false, hasCrashed: false, hangsForMs: 0, stopMs: 90_000 },
      ...{ startedAtMs: 1, runningForMs: 50_000 },
    };
    const seen = seeCalledFront(this.call, this.#answer(facts));
    const activity = { addresses: [':80'], hasProcesses: true };
    const look = { ...seen, files, facts, hasTurn, peers: [], nowMs, startTimeoutMs: 30_000, activity };
    const { memory, awaits, request } = followUnit(this.memory, look);
    const { call, act } = callFront(this.call, { memory, files, isProven: !!seen.front, nowMs });
    [this.memory, this.call, this.lacksFront] = [memory, call, seen.lacksFront];
    if (act !== undefined) this.front = act === 'start' ? this.starts : 'absent';
    const holding = awaits?.['file'] ?? this.file.holding;
    const write = holding === this.file.holding ? undefined : `write ${holding}`;
    if (write) this.file = { ...this.file, holding, writes: (this.file.writes ?? 0) + 1 };
    if (request) this.#run = { number: this.#run.number + 1, version: holding };
    this.#events.push(...[act, write, request].filter((event) => event !== undefined));
  }
}

const hostWith = (changes: Partial<Host> = {}): Host => Object.assign(new Host(), changes);
const USUAL_S = PROVEN_WITHIN_MS.usual / 1_000;

it('runs the front only from the turn until the server has stayed up', () => {
  const host = hostWith({ hasTurn: false });
  expect([host.pass(60), host.pass(60, { wanted: 2 })]).toEqual(['', '']);
  host.hasTurn = true;
  expect([host.pass(20), host.pass(60), host.front]).toEqual(['start,write 2,try-restart,leave', '', 'absent']);
});

it('keeps one front through a failed restart and the way back', () => {
  expect(hostWith({ failsWith: 2 }).pass(30, { wanted: 2 })).toBe('start,write 2,try-restart,write 1,restart,leave');
});

it.for(['absent', 'deaf'] as const)('reports a front that stays %s, and restarts only after its repair', (starts) => {
  const host = hostWith({ starts });
  expect([host.pass(USUAL_S - 1, { wanted: 2 }), host.lacksFront]).toEqual(['start', false]);
  expect([host.pass(300), host.lacksFront]).toEqual(['start', true]);
  host.starts = 'diverting';
  expect(host.pass(START_EVERY_MS.overdue / 1_000 + 20)).toBe('start,write 2,try-restart,leave');
  expect(host.lacksFront).toBe(false);
});

it('stops asking for a broken front after a rollback', () => {
  const host = hostWith({ starts: 'absent' });
  host.pass(USUAL_S + 5, { wanted: 2 });
  expect([host.pass(300, { wanted: 1 }), host.lacksFront]).toEqual(['leave', false]);
});

it('uses the front for a deadline, and restarts without one that does not start in time', () => {
  const urgent = { wanted: 2, isUrgent: true };
  expect(hostWith({ hasTurn: false }).pass(5, urgent)).toBe('start,write 2,try-restart');
  const host = hostWith({ hasTurn: false, starts: 'absent' });
  expect([host.pass(PROVEN_WITHIN_MS.hurried / 1_000, urgent), host.pass(20)]).toEqual([
    'start',
    'write 2,try-restart,leave',
  ]);
});

it('does not stop the server after its front was killed, until another one holds the port', () => {
  const host = hostWith();
  expect(host.pass(2, { wanted: 2 })).toBe('start,write 2');
  Object.assign(host, { front: 'absent', starts: 'absent' });
  expect(host.pass(20)).toBe('start');
  host.starts = 'diverting';
  expect(host.pass(20)).toBe('start,try-restart,leave');
});

it('starts no front for a server that needs a closed port', () => {
  const host = hostWith({ memory: { ...NEW_UNIT, traits: ['needsClosedPort'] } });
  expect(host.pass(20, { wanted: 2 })).toBe('write 2,try-restart');
});
