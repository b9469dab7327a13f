/** The decisions about a connected unit, against a small model of systemd and of the unit's one file. */
import { failureOf, requestedOf } from '@rollcall/restarts/internal/engine';
import {
  followUnit,
  NEW_UNIT,
  resumeUnit,
  type UnitFacts,
  type UnitFile,
  type UnitInput,
  type UnitMemory,
} from '@rollcall/restarts/internal/units';
import { describe, expect, it } from 'vitest';
import { withUnits } from './report-units.ts';

const START_TIMEOUT_MS = 30_000;

class Host {
  nowMs = 1_000_000;
  memory: UnitMemory = NEW_UNIT;
  file: UnitFile = {
    ...{ name: 'file', path: '/etc/app.env', holding: 1, wanted: 1, accepted: [1, 2], writes: 0, modifiedAtMs: 0 },
    ...{ isStuck: false, isUrgent: false, isInCutover: false },
  };
  hasTurn = false;
  peers: UnitInput['peers'] = [];
  state: UnitFacts['state'] = 'running';
  isJob = false;
  remainsActive = false;
  startFiles: string[] = [];
  wasStopped = false;
  startedAtMs = 1;
  /** The version that each run has read. */
  runs = [1];
  /** What the program does with a version. */
  behave: (version: number) => 'listens' | 'exits' | 'is deaf' | 'vanishes' = () => 'listens';
  #awaits: number | undefined;

  start(): void {
    this.runs.push(this.file.holding);
    [this.state, this.startedAtMs, this.wasStopped] = ['running', this.nowMs, false];
  }

  stop(): void {
    [this.state, this.wasStopped] = ['inactive', true];
  }

  write(holding: number): void {
    this.file = { ...this.file, holding, writes: (this.file.writes ?? 0) + 1 };
  }

  switchTo(wanted: number, changes: Partial<UnitFile> = {}): this {
    this.file = { ...this.file, wanted, ...changes };
    return this;
  }

  get facts(): UnitFacts {
    const { state, isJob, remainsActive, startedAtMs } = this;
    return {
      ...{ state, isJob, remainsActive, startedAtMs, invocation: `run-${this.runs.length}`, stopMs: 90_000 },
      startFiles: this.startFiles,
      ...{ isOnDemand: false, isQueued: false, hasCrashed: false },
      hangsForMs: state === 'starting' ? this.nowMs - startedAtMs : 0,
      runningForMs: state === 'running' ? this.nowMs - startedAtMs : 0,
    };
  }

  pass(seconds: number): this {
    for (let left = seconds; left > 0; left -= 1, this.nowMs += 1_000) {
      const behavior = this.behave(this.runs.at(-1) ?? 0);
      if (behavior === 'exits' && this.state === 'running' && this.nowMs > this.startedAtMs + 1_000)
        this.state = 'inactive';
      const { memory, awaits, request } = followUnit(this.memory, {
        ...{ files: [this.file], facts: this.facts, hasTurn: this.hasTurn, peers: this.peers, nowMs: this.nowMs },
        activity: {
          addresses: behavior === 'listens' || behavior === 'exits' ? [':80'] : [],
          hasProcesses: behavior !== 'vanishes',
        },
        ending: this.state === 'running' ? undefined : { wasStopped: this.wasStopped, exit: 'exited with status 0' },
        startTimeoutMs: START_TIMEOUT_MS,
      });
      [this.memory, this.#awaits] = [memory, awaits?.['file']];
      if (request === 'restart' || (request && this.state === 'running')) this.start();
      const { holding, wanted, accepted, isStuck } = this.file;
      const isKept =
        !this.isJob && (memory.run ?? requestedOf(memory.state)) !== undefined && accepted.includes(holding);
      const next = this.#awaits ?? (isKept ? holding : wanted);
      if (next !== holding && !isStuck) this.write(next);
    }
    return this;
  }

  get report() {
    const { holding, wanted } = this.file;
    const state = { name: 'file', state: holding === wanted ? 'reloaded' : 'unwritten' };
    const config = { unit: 'app.service', name: 'app', files: [] };
    const reader = { config, memory: this.memory, facts: this.facts };
    const { state: shown, problem, cause, programs } = withUnits(state as never, this.file, [reader]);
    return { state: shown, problem, cause, program: programs?.[0]?.state };
  }
}

const settled = (): Host => new Host().pass(1);
const inTurn = (changes: Partial<Host> = {}): Host => Object.assign(settled().switchTo(2), { hasTurn: true }, changes);

describe('a connected daemon', () => {
  it('is never missing among the programs that its file names', () => {
    const { file, memory, facts } = settled();
    const state = { name: 'file', state: 'reloaded', programs: [{ id: 'run-1' }] } as never;
    const reader = { config: { unit: 'app.service', files: [] }, memory };
    expect(withUnits(state, file, [{ ...reader, facts }]).programs).toHaveLength(2);
    expect(withUnits(state, file, [{ ...reader, facts: undefined }]).programs).toBeUndefined();
  });

  it('keeps its file until its turn, and has switched only once it has stayed up', () => {
    const host = settled().switchTo(2).pass(60);
    expect([host.file.holding, host.runs]).toEqual([1, [1]]);
    expect(host.report).toMatchObject({ state: 'unreloaded', problem: 'token_file_restart_waiting', program: 'up' });
    host.hasTurn = true;
    expect(host.pass(10).report).toMatchObject({ state: 'unreloaded', problem: undefined, program: 'restarting' });
    expect(host.pass(5).report).toMatchObject({ state: 'reloaded', program: 'up' });
    expect(host.pass(600).runs).toEqual([1, 2]);
  });

  it('needs no turn after a deadline', () => {
    expect(
      settled()
        .switchTo(2, { accepted: [2], isUrgent: true })
        .pass(20).runs,
    ).toEqual([1, 2]);
  });

  it('counts a start by someone else only if the file had changed before', () => {
    const after = settled().switchTo(2);
    const unclear = settled().switchTo(2);
    after.write(2);
    after.pass(1).start();
    unclear.start();
    unclear.write(2);
    expect([after.pass(40).report.state, unclear.pass(40).report.state]).toEqual(['reloaded', 'unreloaded']);
  });

  it.each([
    [0, 'reloaded'],
    [2, 'unreloaded'],
    [undefined, 'unreloaded'],
  ])('is judged at first sight by the age of its file: %s', (modifiedAtMs, state) => {
    expect(new Host().switchTo(1, { modifiedAtMs }).pass(1).report.state).toBe(state);
  });

  /** Returns a host whose file a tool has reverted, and the agent repaired, once a minute. */
  const afterRepairs = (count: number, changes: Partial<Host> = {}): Host => {
    const host = Object.assign(new Host(), { hasTurn: true }, changes).switchTo(1, { isOnDisk: true }).pass(1);
    for (let left = count; left > 0; left -= 1) {
      host.write(1);
      host.pass(60);
    }
    return host;
  };

  it('restarts after a repair of a file that it may have read meanwhile, at most three times an hour', () => {
    expect([afterRepairs(1).runs, afterRepairs(1).report.state]).toEqual([[1, 1], 'reloaded']);
    const host = afterRepairs(5);
    expect([host.runs, host.report.state]).toEqual([[1, 1, 1, 1], 'drifted']);
    expect([host.pass(3_600).runs.length, host.report.state]).toEqual([5, 'reloaded']);
  });

  it('does not restart after repairs of a file that only its start has read', () => {
    const host = afterRepairs(5, { startFiles: ['/etc/app.env'] });
    expect([host.runs, host.report.state]).toEqual([[1], 'reloaded']);
  });

  it('restarts after the repair of such a file if it has started while the file was reverted', () => {
    const host = afterRepairs(5, { startFiles: ['/etc/app.env'] }).switchTo(1, { isOnDisk: false });
    host.start();
    host.pass(40).switchTo(1, { isOnDisk: true }).write(1);
    expect(host.pass(60).runs).toEqual([1, 1, 1]);
  });

  it('restarts beyond that limit for another version in its slot, and for a repair after a deadline', () => {
    const host = Object.assign(afterRepairs(5), { hasTurn: false }).switchTo(2).pass(1);
    expect(host.report).toMatchObject({ state: 'unreloaded', problem: 'token_file_restart_waiting' });
    host.hasTurn = true;
    expect([host.pass(40).runs.at(-1), host.report.state]).toEqual([2, 'reloaded']);
    expect(afterRepairs(5).switchTo(1, { isUrgent: true }).pass(40).runs).toHaveLength(5);
  });

  it('keeps running while its file cannot be written', () => {
    const host = inTurn().switchTo(2, { isStuck: true }).pass(60);
    expect([host.runs, host.report.state]).toEqual([[1], 'unreloaded']);
    expect(host.switchTo(2, { isStuck: false }).pass(20).runs).toEqual([1, 2]);
  });

  it('waits while another unit has failed with the same file', () => {
    const host = inTurn({ peers: [{ isRestoringFiles: false }] }).pass(60);
    expect(host.runs).toEqual([1]);
    expect(Object.assign(host, { peers: [] }).pass(20).runs).toEqual([1, 2]);
  });

  it('still proves a restart that the previous agent has begun', () => {
    const host = inTurn({ behave: (version) => (version === 2 ? 'exits' : 'listens') }).pass(2);
    host.memory = resumeUnit(JSON.parse(JSON.stringify(host.memory)), true, host.nowMs);
    expect(host.pass(20).runs).toEqual([1, 2, 1]);
  });
});

describe('a unit without a daemon', () => {
  it.each<Partial<Host>>([{ state: 'inactive' }, { state: 'failed' }, { isJob: true, state: 'inactive' }])(
    'has switched once its file is written, and is not started: %j',
    (changes) => {
      const host = inTurn(changes).pass(60);
      expect([host.file.holding, host.runs, host.report.state]).toEqual([2, [1], 'reloaded']);
    },
  );

  it('is awaited but not interrupted while it is a job that began before the change', () => {
    const host = inTurn({ isJob: true }).pass(60);
    expect([host.file.holding, host.runs, host.report.problem]).toEqual([2, [1], 'run_process_running']);
    host.start();
    expect(host.pass(1).report.state).toBe('reloaded');
  });

  it('uses the budget after a crash, but not after a stop that it has answered with an error', () => {
    const stateAfter = (wasStopped: boolean) =>
      Object.assign(settled(), { state: 'failed', wasStopped }).pass(5).report;
    expect([stateAfter(false).program, stateAfter(true).program]).toEqual(['crashed', 'stopped']);
  });

  it('stays stopped if someone stops it during its restart', () => {
    const host = inTurn().pass(4);
    host.stop();
    expect([host.pass(600).runs, host.report.program]).toEqual([[1, 2], 'stopped']);
  });
});

describe('a daemon that does not come back', () => {
  const failing = (how: 'exits' | 'is deaf'): Host =>
    inTurn({ behave: (version) => (version === 2 ? how : 'listens') });

  it.each([
    ['exits', 30, 'with version 2, it exited with status 0'],
    ['is deaf', 120, 'with version 2, it no longer listens at :80'],
  ] as const)('gets its previous version again if it %s', (how, seconds, cause) => {
    const host = failing(how).pass(seconds);
    expect([host.runs, host.file.holding]).toEqual([[1, 2, 1], 1]);
    expect(host.report).toEqual({ state: 'unreloaded', problem: 'run_restart_failed', cause, program: 'failed' });
  });

  it('is tried again less and less often, and at once after someone has restarted it', () => {
    const host = failing('exits').pass(300);
    expect(host.runs).toEqual([1, 2, 1, 2, 1]);
    host.pass(30).behave = () => 'listens';
    host.start();
    expect(host.pass(50).report).toMatchObject({ state: 'reloaded', program: 'up' });
    expect(host.runs.at(-1)).toBe(2);
  });

  it('needs no further restart for a rollback', () => {
    const host = failing('exits').pass(30).switchTo(1).pass(600);
    expect([host.runs, host.report.state]).toEqual([[1, 2, 1], 'reloaded']);
  });

  it('never returns to a version that has ended, and never counts as stopped', () => {
    const host = failing('exits')
      .switchTo(2, { accepted: [2] })
      .pass(100);
    expect([host.runs, host.report.program]).toEqual([[1, 2, 2], 'failed']);
  });

  it('stays failed if the previous version does not work either', () => {
    const host = inTurn().pass(2);
    host.behave = () => 'exits';
    expect(host.pass(40).report).toMatchObject({ state: 'unreloaded', cause: expect.stringContaining('either') });
  });

  it('gets its previous version again if its start never ends', () => {
    const host = inTurn().pass(2);
    host.state = 'starting';
    expect(host.pass(290).runs).toEqual([1, 2]);
    expect(host.pass(30).runs).toEqual([1, 2, 1]);
  });

  it.each([
    ['failed', [1, 2, 1]],
    ['inactive', [1, 2]],
  ] as const)('is judged after a boot in mid-restart: %s', (state, runs) => {
    const host = inTurn().pass(4);
    [host.memory, host.state] = [resumeUnit(host.memory, false, host.nowMs), state];
    expect(host.pass(30).runs).toEqual(runs);
  });

  it('is no longer started once someone has reset its failure', () => {
    const runsAfter = (state: Host['state']): number => {
      const host = inTurn()
        .switchTo(2, { accepted: [2] })
        .pass(4);
      Object.assign(host, { state: 'failed' }).pass(5).state = state;
      return host.pass(80).runs.length;
    };
    expect([runsAfter('inactive'), runsAfter('failed')]).toEqual([2, 3]);
  });

  it('stays stopped once someone has stopped it', () => {
    const host = failing('exits').pass(30);
    host.stop();
    expect([host.pass(600).runs, host.report.state]).toEqual([[1, 2, 1], 'reloaded']);
  });
});

describe('a unit that stays active without a process', () => {
  const ofScript = (behave: Host['behave']): Host => Object.assign(new Host(), { remainsActive: true, behave }).pass(1);
  const broken = (wanted: number): Host => {
    const host = ofScript(() => 'listens');
    host.behave = () => (host.runs.length > 1 ? 'vanishes' : 'listens');
    return Object.assign(host, { hasTurn: true }).switchTo(wanted);
  };

  it('stays failed through each retry, until someone has repaired it', () => {
    const host = broken(2).pass(600);
    expect(host.report).toMatchObject({ problem: 'run_restart_failed', program: 'failed' });
    host.behave = () => 'listens';
    host.start();
    expect([host.pass(60).report.state, host.runs.at(-1)]).toEqual(['reloaded', 2]);
  });

  it('stays failed if it had the wanted version already', () => {
    const host = broken(1);
    host.write(1);
    expect(host.pass(50).report).toMatchObject({ problem: 'run_restart_failed', program: 'failed' });
  });

  it('has crashed once its daemon is gone, also after a restart by someone else', () => {
    const host = Object.assign(broken(1), { hasTurn: false });
    expect(host.report.program).toBe('up');
    host.start();
    expect(host.pass(60).report).toMatchObject({ problem: 'run_daemon_gone', program: 'crashed' });
    expect(Object.assign(host, { hasTurn: true }).pass(60).runs).toEqual([1, 1]);
    expect(host.switchTo(2, { accepted: [2], isUrgent: true }).pass(50).report.program).toBe('failed');
    host.stop();
    expect(host.pass(5).report).toMatchObject({ state: 'reloaded', program: 'stopped' });
  });

  it('needs none if it has never had one', () => {
    const host = Object.assign(
      ofScript(() => 'vanishes'),
      { hasTurn: true },
    ).switchTo(2);
    expect([host.pass(40).report.state, host.runs]).toEqual(['reloaded', [1, 2]]);
  });
});

describe('a daemon that its reload ends', () => {
  function reloadAndEnd(wasStopped: boolean) {
    const host = inTurn();
    const poll = (memory: UnitMemory) =>
      followUnit(memory, {
        ...{ files: [{ ...host.file, secret: 'api' }], facts: { ...host.facts, canReload: true }, nowMs: host.nowMs },
        ...{ hasTurn: true, peers: [], startTimeoutMs: START_TIMEOUT_MS },
        front: { secret: 'api', isProven: true, drained: 'run-1' },
        ending: host.state === 'running' ? undefined : { wasStopped, exit: undefined },
      });
    host.write(2);
    const reload = poll(host.memory);
    expect(reload.request).toBe('reload');
    host.state = 'inactive';
    return poll(reload.memory);
  }

  it('starts at once with the new version, and is not reloaded again', () => {
    const { request, memory } = reloadAndEnd(false);
    expect([request, failureOf(memory.state), memory.traits]).toEqual(['restart', undefined, ['ignoresReload']]);
    expect(memory.state).toMatchObject({ name: 'restarting', from: 'run-1' });
  });

  it('stays down if someone has stopped it', () => {
    const { request, memory } = reloadAndEnd(true);
    expect([request, memory.state.name]).toEqual([undefined, 'idle']);
  });
});
