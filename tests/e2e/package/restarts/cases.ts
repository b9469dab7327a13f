/** What each driver must do when a new process works, and when it does not. */
import { expect } from 'vitest';
import type { Driver, Need } from './drivers.ts';
import { EXITED, expectBlocked, expectContained, expectRolledBack, expectRotated } from './outcomes.ts';
import type { Program } from './program.ts';

export interface Case {
  /** A part of the names of its secret and unit. */
  readonly id: string;
  readonly title: string;
  readonly need?: Need;
  readonly run: (program: Program, driver: Driver) => Promise<void>;
}

const NO_ANSWER = /no longer listens at|did not answer/;

export const CASES: readonly Case[] = [
  {
    id: 'healthy',
    title: 'restarts a healthy program once',
    async run(program) {
      await program.secret.rotate();
      await expectRotated(program);
      expect(program.listEvents()).toEqual(['stop old', 'start new']);
    },
  },
  {
    id: 'crash',
    title: 'blocks the rotation after a crash at start, and continues after the repair',
    async run(program, driver) {
      const repair = program.inject('crashes-at-start', 'new');
      await program.secret.rotate();
      await expectBlocked(program, EXITED);
      if (driver.rollsBack) await expectRolledBack(program);
      else expect(program.listStarts()).not.toContain('old');
      repair();
      await expectRotated(program);
    },
  },
  {
    id: 'crash-2s',
    title: 'restores a program that crashes after two seconds',
    async run(program, driver) {
      program.inject('crashes-after-2s', 'new');
      await program.secret.rotate();
      await expectContained(program, driver, EXITED);
    },
  },
  {
    id: 'crash-8s',
    title: 'restores a program that crashes after eight seconds',
    async run(program, driver) {
      program.inject('crashes-after-8s', 'new');
      const isNoticed = driver.staysUpSeconds > 8;
      await program.secret.rotate(isNoticed ? '--auto all' : '--auto');
      if (isNoticed) return expectContained(program, driver, EXITED);
      await program.waitForEvent('crash new');
      // The restart counts as successful, unless the machine is slow. The old version is still valid in either case.
      await program.secret.startRollback();
      // If the agent takes the crash for a failed restart, the rollback waits until the operator starts the program.
      await program.secret.waitForStatus(
        'is rolled back, or waits for its program',
        ({ rotation, blockers }) =>
          rotation.phase === 'rolled_back' || blockers.some(({ place }) => place?.endsWith('and is not running')),
      );
      await program.host.run(`systemctl start ${program.name}`);
      await program.secret.waitForPhase('rolled_back');
      await expectRolledBack(program);
    },
  },
  {
    id: 'hang',
    title: 'restores a program that hangs before it listens',
    async run(program, driver) {
      program.inject('never-listens', 'new');
      await program.secret.rotate(driver.seesPorts ? '--auto all' : '--auto');
      if (driver.seesPorts) return expectContained(program, driver, NO_ANSWER);
      await program.secret.waitForPhase('observe');
      expect([await program.ask(), program.listStarts()]).toEqual(['', ['new']]);
      await program.secret.rollBack();
      await expectRolledBack(program);
    },
  },
  {
    id: 'reload',
    title: 'never restarts a program because its reload has failed',
    need: 'reload',
    async run(program, { reloadFailure }) {
      const repair = program.inject('fails-reload');
      await program.secret.rotate();
      if (reloadFailure !== undefined) {
        await expectBlocked(program, reloadFailure);
        expect(await program.ask()).toBe(program.oldToken);
        expect(new Set(program.listEvents())).toEqual(new Set(['reload']));
        repair();
      }
      await expectRotated(program);
      if (reloadFailure !== undefined) expect(program.listStarts()).toEqual([]);
      else expect(program.listEvents()).toEqual(['stop old', 'start new']);
    },
  },
  {
    id: 'rollback',
    title: 'restarts a program once more when an operator rolls the rotation back',
    async run(program) {
      await program.secret.rotate('--auto');
      await program.secret.waitForPhase('observe');
      expect(await program.waitUntilServing('new')).toBe(program.readToken());
      await program.secret.rollBack();
      await expectRolledBack(program);
      expect(program.listEvents()).toEqual(['stop old', 'start new', 'stop new', 'start old']);
    },
  },
];
