/**
 * The cases of `restart-kills.alone.test.ts`. Each case brings the restart of a program into one state, kills the
 * agent, and checks what the next agent does. Most cases keep the restart in that state with a gate, which is a point at
 * which the test program waits until the test lets it continue. The cases run for each restart method in `drivers.ts`.
 */
import { expect } from 'vitest';
import type { Driver, Need, State } from './drivers.ts';
import {
  completeRotation,
  EXITED,
  expectBlocked,
  expectContained,
  expectRolledBack,
  expectRotated,
} from './outcomes.ts';
import type { Program } from './program.ts';

/**
 * The last steps into a state that Rollcall leaves by itself after some time. All cases share a kill of the agent, so
 * these steps are delayed until all other cases are ready for it.
 */
export interface Entry {
  /** Enters a state that lasts for a minute or more. */
  readonly approach?: () => Promise<void>;
  /** Enters a state that lasts for seconds. */
  readonly arrive?: () => Promise<void>;
}

export interface KillCase {
  readonly state: State;
  readonly title: string;
  readonly need?: Need;
  /** Runs the case. `kill` kills the agent, and resolves once the next agent is running. */
  readonly run: (program: Program, driver: Driver, kill: (entry?: Entry) => Promise<void>) => Promise<void>;
}

const ONE_RESTART = ['stop old', 'start new'];

export const KILL_CASES: readonly KillCase[] = [
  {
    state: 'idle',
    title: 'restarts nothing until a rotation starts',
    async run(program, _driver, kill) {
      await kill();
      expect([await program.ask(), program.listEvents()]).toEqual([program.oldToken, []]);
      await program.secret.rotate();
      await expectRotated(program);
      expect(program.listEvents()).toEqual(ONE_RESTART);
    },
  },
  {
    state: 'draining',
    title: 'still waits for the running job',
    need: 'drain',
    async run(program, _driver, kill) {
      const finishJob = program.close('drain');
      await program.secret.rotate();
      await program.waitForEvent('waits-at-drain');
      await kill();
      expect([await program.ask(), program.listStarts()]).toEqual([program.oldToken, []]);
      finishJob();
      await expectRotated(program);
      expect(program.listStarts()).toEqual(['new']);
    },
  },
  {
    state: 'holding',
    title: 'still lets the running request finish',
    need: 'front',
    async run(program, _driver, kill) {
      const finishRequest = program.close('request');
      const status = program.request('/slow');
      await program.waitForEvent('waits-at-request old');
      await program.secret.rotate();
      await program.secret.waitForPhase('switch');
      await kill();
      expect(program.listStarts()).toEqual([]);
      finishRequest();
      expect(await status).toBe('200');
      await expectRotated(program);
      expect(program.listStarts()).toEqual(['new']);
    },
  },
  {
    state: 'stopping',
    title: 'starts the program with the new token',
    need: 'file',
    async run(program, driver, kill) {
      if (!driver.stopsFirst) {
        // The agent stops a unit first only after it has seen the program overwrite its file.
        program.inject('saves-at-stop');
        await completeRotation(program);
      }
      const finishStop = await rotateUntilStop(program);
      await kill();
      finishStop();
      await expectRotated(program);
      expect(program.listStarts()).toEqual(['new']);
    },
  },
  {
    state: 'writing',
    title: 'starts the program with the new token',
    async run(program, driver) {
      await program.killAgentAtWrite(() => program.secret.rotate());
      await expectRotated(program);
      expectOneRestart(program, driver);
    },
  },
  {
    state: 'reloading',
    title: 'finishes the reload without a restart',
    need: 'reload',
    async run(program, _driver, kill) {
      // This gate comes after the reload signal, because a program that takes over 10 seconds to load its token may be
      // restarted.
      const finishReload = program.close('reloaded');
      await program.secret.rotate();
      await program.waitForEvent('waits-at-reloaded');
      await kill();
      finishReload();
      await expectRotated(program);
      expect(program.listStarts()).toEqual([]);
    },
  },
  {
    state: 'restarting',
    title: 'finishes the restart',
    async run(program, driver, kill) {
      const finishStop = await rotateUntilStop(program);
      if (driver.stopsFirst) {
        const finishStart = program.close('start');
        await kill({ approach: () => passStop(program, finishStop, 'waits-at-start new') });
        finishStart();
      } else {
        await kill();
        finishStop();
      }
      await expectRotated(program);
      expectOneRestart(program, driver);
    },
  },
  {
    state: 'verifying',
    title: 'still notices that the new process crashes',
    async run(program, driver, kill) {
      const finishStop = await rotateUntilStop(program);
      if (driver.seesPorts) {
        program.inject('crashes-before-listening', 'new');
        const crash = program.close('listen', 'new');
        await kill({ approach: () => passStop(program, finishStop, 'waits-at-listen new') });
        crash();
      } else {
        program.inject('crashes-after-2s', 'new');
        await kill({ arrive: () => passStop(program, finishStop, 'start new') });
      }
      await expectContained(program, driver, EXITED);
    },
  },
  {
    state: 'rollingBack',
    title: 'finishes the rollback, and blocks the rotation',
    async run(program, driver, kill) {
      const finishStop = await rotateUntilStop(program);
      program.inject('crashes-at-start', 'new');
      const finishStart = program.close('start', 'old');
      await kill({ approach: () => passStop(program, finishStop, 'waits-at-start old') });
      finishStart();
      await expectContained(program, driver, EXITED);
    },
  },
  {
    state: 'failed',
    title: 'keeps the rotation blocked until the repair',
    async run(program, driver, kill) {
      const repair = program.inject('crashes-at-start', 'new');
      await program.secret.rotate();
      await expectBlocked(program, EXITED);
      if (driver.rollsBack) await expectRolledBack(program);
      await kill();
      await expectBlocked(program, EXITED);
      if (driver.rollsBack) await expectRolledBack(program);
      repair();
      // Without this, the next retry could be a quarter of an hour away.
      await program.host.run(driver.formatRestart(program.name));
      await expectRotated(program);
    },
  },
];

/** Starts a rotation, and waits until the old process has begun to stop. Returns the function that lets it exit. */
async function rotateUntilStop(program: Program): Promise<() => void> {
  const finishStop = program.close('stop');
  await program.secret.rotate();
  await program.waitForEvent('waits-at-stop old');
  return finishStop;
}

/** Lets the old process exit, and waits until the program records `nextEvent`. */
function passStop(program: Program, finishStop: () => void, nextEvent: string): Promise<void> {
  finishStop();
  return program.waitForEvent(nextEvent);
}

/** Expects one restart with the new token, which a driver that does not resume may repeat after each kill. */
function expectOneRestart(program: Program, { resumes }: Driver): void {
  const starts = program.listStarts();
  expect(resumes ? starts : [...new Set(starts)]).toEqual(['new']);
}
