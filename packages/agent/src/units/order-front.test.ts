/** The turn of a unit with a front, against a small model of its server, systemd and that front. */

import { failureOf, RETRY_MS } from '@rollcall/restarts/internal/engine';
import { followUnit, NEW_UNIT, type UnitFile, type UnitMemory } from '@rollcall/restarts/internal/units';
import type { FrontState } from '@rollcall/run/internal/fronts';
import { expect, it } from 'vitest';
import { orderOf } from './order-front.ts';

class Host {
  nowMs = 1_000_000;
  memory: UnitMemory = NEW_UNIT;
  file: UnitFile = {
    ...{ name: 'file', path: '/etc/app.conf', secret: 'api', holding: 1, wanted: 1, accepted: [1, 2, 3], writes: 0 },
    ...{ modifiedAtMs: 0, isStuck: false, isUrgent: false },
  };
  /** What the server has. */
  version = 1;
  run = 1;
  followsReload = true;
  /** Its reload command exits with an error, and the server would not start again. */
  isMisconfigured = false;
  hasReloadFailed = false;
  isProven = true;
  hasFront = true;
  isDrainable = true;
  refuses: number | undefined;
  /** It exits if something answers at its port. */
  callsOwnPort = false;
  isUp = true;
  startFiles: string[] = [];
  events: string[] = [];

  switchTo(wanted: number, seconds = 40): string {
    [this.file, this.events] = [{ ...this.file, wanted }, []];
    for (let left = seconds; left > 0; left -= 1, this.nowMs += 1_000) this.#poll();
    return this.events.join();
  }

  #poll(): void {
    const facts = {
      ...{
        state: this.isUp ? ('running' as const) : ('failed' as const),
        invocation: `run-${this.run}`,
        startedAtMs: 1,
        runningForMs: 50_000,
      },
      ...{ isJob: false, isOnDemand: false, isQueued: false, hasCrashed: false, hangsForMs: 0, stopMs: 90_000 },
      ...{ canReload: true, startFiles: this.startFiles, hasReloadFailed: this.hasReloadFailed },
    };
    const { step } = orderOf(this.memory, [this.file], facts);
    const isHeld = (step === 'drain' && this.isDrainable) || (step === 'reload' && this.version !== this.file.holding);
    const front: FrontState = {
      ...{ secret: 'api', isProven: this.isProven, isWorse: this.version === this.refuses },
      ...(isHeld ? { drained: facts.invocation } : { serving: facts.invocation, version: this.version }),
    };
    const { memory, awaits, request } = followUnit(this.memory, {
      ...{ files: [this.file], facts, hasTurn: true, peers: [], nowMs: this.nowMs, startTimeoutMs: 30_000 },
      ...(this.hasFront ? { front } : { lacksFront: true }),
      activity: { addresses: [':80'], hasProcesses: true },
    });
    this.memory = memory;
    const holding = awaits?.['file'] ?? this.file.holding;
    if (holding !== this.file.holding) {
      this.file = { ...this.file, holding, writes: (this.file.writes ?? 0) + 1 };
      this.events.push(`write ${holding}`);
    }
    if (request === undefined) return;
    this.events.push(request);
    if (request !== 'reload') this.run += 1;
    this.isUp = !this.callsOwnPort || orderOf(memory, [this.file], facts).step === 'serve';
    this.hasReloadFailed = request === 'reload' && this.isMisconfigured;
    if (request !== 'reload' || (this.followsReload && !this.isMisconfigured)) this.version = this.file.holding;
  }
}

const hostWith = (changes: Partial<Host> = {}): Host => Object.assign(new Host(), changes);

it('only reloads a server whose probe proves that, and counts its file as loaded', () => {
  const host = hostWith();
  expect([host.switchTo(2), host.switchTo(3), host.run]).toEqual(['write 2,reload', 'write 3,reload', 1]);
  expect(host.memory.run?.loaded['file']).toEqual({ holding: 3, writes: 2 });
});

it.for([{ isProven: false }, { startFiles: ['/etc/app.conf'] }])('tries no reload with %o', (changes) => {
  expect(hostWith(changes).switchTo(2)).toBe('write 2,try-restart');
});

it('restarts a server that ignores its reload, and remembers that', () => {
  const host = hostWith({ followsReload: false });
  expect([host.switchTo(2), host.switchTo(3)]).toEqual(['write 2,reload,try-restart', 'write 3,try-restart']);
  expect([host.version, failureOf(host.memory.state)]).toEqual([3, undefined]);
});

it('keeps a server running whose reload has stopped working, and goes on after its repair', () => {
  const host = hostWith();
  host.switchTo(2);
  host.followsReload = false;
  expect(host.switchTo(3)).toBe('write 3,reload,write 2,reload');
  expect(failureOf(host.memory.state)).toMatchObject({ cause: expect.stringContaining('reload'), program: 'running' });
  host.followsReload = true;
  expect([host.switchTo(3, RETRY_MS / 1_000), failureOf(host.memory.state), host.run]).toEqual([
    'write 3,reload',
    undefined,
    1,
  ]);
});

it('restarts such a server after a deadline', () => {
  const host = hostWith();
  host.switchTo(2);
  Object.assign(host, { followsReload: false, file: { ...host.file, isUrgent: true } });
  expect([host.switchTo(3), host.version]).toEqual(['write 3,reload,try-restart', 3]);
});

it('never restarts a server whose first reload exits with an error, and continues once a reload succeeds', () => {
  const host = hostWith({ isMisconfigured: true });
  expect(host.switchTo(2)).toBe('write 2,reload,write 1,reload');
  expect(failureOf(host.memory.state)).toMatchObject({ cause: expect.stringContaining('failed to reload') });
  expect([host.switchTo(2, 3_600).includes('restart'), host.run]).toEqual([false, 1]);
  host.switchTo(2, 30);
  Object.assign(host, { isMisconfigured: false, hasReloadFailed: false });
  expect([host.switchTo(2), host.memory.state.name, host.run]).toEqual(['write 2,reload', 'idle', 1]);
});

it('restarts that server after its repair if it turns out to ignore reloads', () => {
  const host = hostWith({ isMisconfigured: true, followsReload: false });
  expect(host.switchTo(2)).toBe('write 2,reload,write 1,reload');
  Object.assign(host, { isMisconfigured: false, hasReloadFailed: false });
  expect([host.switchTo(2), host.version]).toEqual(['write 2,reload,restart', 2]);
});

it('does not restart that server either when its front can no longer prove a reload', () => {
  const host = hostWith({ isMisconfigured: true });
  host.switchTo(2);
  host.isProven = false;
  expect([host.switchTo(2, 600).includes('restart'), host.run, host.file.holding]).toEqual([false, 1, 1]);
});

it('does not restart a server whose reload had failed before the rotation, until a reload succeeds', () => {
  const host = hostWith({ isProven: false, hasReloadFailed: true });
  expect([host.switchTo(2, 600).includes('restart'), host.run]).toEqual([false, 1]);
  expect(failureOf(host.memory.state)?.cause).toContain('failed to reload');
  host.hasReloadFailed = false;
  expect([host.switchTo(2), host.version]).toEqual(['write 2,restart', 2]);
});

it('restarts that server after a deadline, and still tries a reload at the next rotation', () => {
  const host = hostWith({ isMisconfigured: true });
  host.switchTo(2);
  host.file = { ...host.file, isUrgent: true };
  expect([host.switchTo(2), host.version]).toEqual(['write 2,reload,restart', 2]);
  Object.assign(host, { isMisconfigured: false, file: { ...host.file, isUrgent: false } });
  expect(host.switchTo(3)).toBe('write 3,reload');
});

it('returns a server to its previous version if it refuses the new one', () => {
  const host = hostWith({ isProven: false, refuses: 2 });
  expect(host.switchTo(2)).toBe('write 2,try-restart,write 1,restart');
  expect(failureOf(host.memory.state)?.cause).toContain('401');
});

it('retries with a restart, and not a reload, if the run has failed and no version is left to return to', () => {
  const host = hostWith({ refuses: 2 });
  host.file = { ...host.file, accepted: [2] };
  expect(host.switchTo(2)).toBe('write 2,reload');
  host.refuses = undefined;
  expect([host.switchTo(2, 60), failureOf(host.memory.state)]).toEqual(['restart', undefined]);
});

it('lets a server start with a closed port if it does not start with a held one, and remembers that', () => {
  const host = hostWith({ isProven: false, callsOwnPort: true });
  expect(host.switchTo(2)).toBe('write 2,try-restart,write 1,restart,write 2,restart');
  expect([host.switchTo(3), host.isUp, failureOf(host.memory.state)]).toEqual(['write 3,try-restart', true, undefined]);
});

it.for(['hasFront', 'isDrainable'] as const)('writes nothing until %s', (key) => {
  const host = hostWith({ [key]: false });
  expect(host.switchTo(2)).toBe('');
  host[key] = true;
  expect(host.switchTo(2)).toBe('write 2,reload');
});
