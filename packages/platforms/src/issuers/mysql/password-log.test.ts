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

it('never takes a job for one that has moved because a busy program has', () => {
  expect(reader()({ web: 50, job: 1 }, { sessions: [7] })).toEqual(['v1 web', 'v1 job', 'v2 web']);
});

it('clears an address only with a login that certainly has the new password', () => {
  const read = reader();
  expect(read({ web: 1, job: 1 }, { sessions: [7] })).toEqual(['v1 web', 'v1 job']);
  read({});
  expect(read({ web: 1 })).toEqual(['v2 web']);
});

it('does not let a busy program use up the entry of a job that is counted later', () => {
  const read = reader();
  read({ web: 1 }, { sessions: [7] });
  expect(read({ job: 1 })).toEqual(['v1 job']);
});

it('blames no address for a login that an open session explains', () => {
  const open = [{ id: 8, user: 'app', address: 'web', command: 'Sleep' }];
  expect(reader()({ web: 1, job: 1 }, { sessions: [7] }, open)).toEqual(['v1 job', 'v2 web']);
  expect(reader()({ web: 1, job: 1 }, { sessions: [8] }, open)).toEqual(['v2 job', 'v1 web']);
});

it('matches an entry with a counter that grows one reading later, and no later one', () => {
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
