import { expect, it } from 'vitest';
import type { Tally } from '../../counters.ts';
import { attribute, type PasswordLog } from './password-log.ts';
import type { Thread } from './sessions.ts';

/** Each call is one reading, with the logins by address. */
function reader(): (gains: Record<string, number>, log?: Partial<PasswordLog>, clients?: Thread[]) => string[] {
  const quiet = {
    user: 'app',
    first: 2,
    second: 1,
    sessions: [],
    startedUs: 1,
    changedUs: 0,
    keptFromUs: 0,
    untilUs: 9,
    newestId: 0,
  };
  const idle = { all: [], clients: [], own: [], grown: [] };
  let before: Tally = attribute(undefined, quiet, idle).tally;
  return (gains, log, clients = []) => {
    const grown = Object.entries(gains).map(([address, gain]) => ({ user: 'app', address, gain }));
    const { uses, tally, hasMissed } = attribute(
      before,
      { ...quiet, ...log },
      { ...idle, all: clients, clients, grown },
    );
    before = tally;
    return [...uses.map(({ version, address }) => `v${version} ${address}`), ...(hasMissed ? ['missed'] : [])];
  };
}

it('does not report a job as using the new password just because a busy program does', () => {
  expect(reader()({ web: 50, job: 1 }, { sessions: [7] })).toEqual(['v1 web', 'v1 job', 'v2 web']);
});

it('reports the new version for an address only after a login that certainly used it', () => {
  const read = reader();
  expect(read({ web: 1, job: 1 }, { sessions: [7] })).toEqual(['v1 web', 'v1 job']);
  read({});
  expect(read({ web: 1 })).toEqual(['v2 web']);
});

it('does not let a busy program consume the log entry of a job whose login is counted later', () => {
  const read = reader();
  read({ web: 1 }, { sessions: [7] });
  expect(read({ job: 1 })).toEqual(['v1 job']);
});

it('does not attribute the login of an open session to other addresses', () => {
  const open = [{ id: 8, user: 'app', address: 'web', command: 'Sleep' }];
  expect(reader()({ web: 1, job: 1 }, { sessions: [7] }, open)).toEqual(['v1 job', 'v2 web']);
  expect(reader()({ web: 1, job: 1 }, { sessions: [8] }, open)).toEqual(['v2 job', 'v1 web']);
});

it('matches a log entry with a counter that grows in the next reading, but not after that', () => {
  const read = reader();
  expect([read({}, { sessions: [7] }), read({ job: 1 })]).toEqual([[], ['v1 job']]);
  expect([read({}, { sessions: [8] }), read({}), read({ job: 1 })]).toEqual([[], [], ['v2 job']]);
});

it('counts logins for the older password in the reading in which it became the second', () => {
  expect(reader()({ job: 1 }, { first: 3, second: 2 })).toEqual(['v2 job']);
});

it('notices dropped entries only if they were unread, and a restart', () => {
  const readings = [{ keptFromUs: 9 }, { keptFromUs: 10 }, { startedUs: 20 }].map((log) => reader()({}, log));
  expect(readings).toEqual([[], ['missed'], ['missed']]);
});
