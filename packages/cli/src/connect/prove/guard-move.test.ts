import { isRollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import { type Answer, type Question, readAnswer, type UnitSockets } from './evaluate-move.ts';
import { guardMove } from './guard-move.ts';

const HOLD = { hold: [':6432'] };
const SOCKETS: UnitSockets = { tcp: [{ address: '0.0.0.0', port: 6432 }], udp: [], unix: [] };

function toAnswer(given: string | number): Answer {
  if (given === 'closed' || given === 'silent') return { kind: given };
  return readAnswer(Buffer.from(typeof given === 'number' ? `HTTP/1.1 ${given} X` : given, 'latin1'));
}

/** The port gives `answers` in order, and then repeats the last. Resolves to the error, and to what was asked. */
async function move(
  answers: readonly (string | number)[],
  flags: Parameters<typeof guardMove>[2] = HOLD,
  [before, after]: readonly Partial<UnitSockets>[] = [],
) {
  const asked: Question[] = [];
  let sockets = before;
  const machine = {
    ownAddresses: () => ['192.0.2.1', '192.0.2.2'],
    socketsOf: async () => ({ ...SOCKETS, ...sockets }),
    askPort: async (question: Question) => toAnswer(answers[asked.push(question) - 1] ?? answers.at(-1) ?? ''),
  };
  const guard = await guardMove(machine, 'app.service', flags, [6432]);
  sockets = after;
  try {
    await guard.checkStrangers();
    await guard.checkStrangers();
    await guard.checkSockets();
    return { asked };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return { asked, code: error.code, details: error.details };
  }
}

it.each([
  ['-DENIED Redis is running in protected mode', '-ERR wrong number of arguments'],
  ['554 no', '220 mail'],
  ['* BYE', '* OK'],
  ['E\0\0\0\xffj\x04Host', 'J\0\0\0\n8.4.0'],
  ['closed', 'SSH-2.0'],
  ['closed', 200],
  [403, 200],
  [403, 404],
  [401, 302],
  [404, 200],
  [302, 200],
])('stops if a stranger got %j and now gets %j, but not if that stays', async (before, after) => {
  const { code, details } = await move([before, before, after]);
  expect(code).toBe('unit_strangers_admitted');
  expect(JSON.stringify(details)).not.toMatch(/DENIED|ERR|mail|SSH/);
  expect((await move([before])).code).toBeUndefined();
});

it.each([
  [['220 mail 10:00', '220 mail 10:01', '220 mail 10:02']],
  [['\x01\x02', '\x03\x04', '\x05\x06']],
  [[200, 200, 403]],
  [[403, 403, 401]],
  [[503, 503, 200]],
  [['silent', 'silent', 200]],
  [['-DENIED', '-DENIED', 'closed']],
])('accepts the answers %j', async (answers) => {
  expect((await move(answers)).code).toBeUndefined();
});

it.each([503, 'silent'])('asks again after %s from a program that is starting', async (early) => {
  expect(await move([403, 403, early, 200])).toMatchObject({
    details: { cause: 'At port 6432, a caller from 192.0.2.1 got status 200 instead of status 403.' },
  });
});

it.each<[Parameters<typeof move>[1], Partial<UnitSockets>, string[]]>([
  [HOLD, {}, ['192.0.2.1/']],
  [{ hold: ['192.0.2.2:6432'] }, {}, ['192.0.2.2/']],
  [{ hold: ['127.0.0.1:6432'] }, {}, []],
  [HOLD, { tcp: [] }, []],
  [HOLD, { tcp: [{ address: '127.0.0.1', port: 6432 }] }, []],
  [{ listen: [':6432'] }, {}, []],
  [{ listen: [':6432'], exemptPath: ['/metrics'] }, {}, ['192.0.2.1/metrics']],
  [{ listen: [':6432'], sharePort: true }, {}, ['192.0.2.1/']],
])('with %j and %j, asks only %j', async (flags, sockets, places) => {
  const { asked } = await move([200], flags, [sockets]);
  expect(asked.map(({ host, path }) => host + path)).toEqual(places);
});

const udp = (port: number, address = 'any'): Partial<UnitSockets> => ({ udp: [{ address, port }] });

it.each([
  [udp(6432), udp(16_432), ['UDP port 6432']],
  [udp(6433), udp(16_433), ['UDP port 6433']],
  [udp(6432), udp(6432, 'loopback'), ['UDP port 6432']],
  [{ unix: ['/run/.s.PGSQL.6432'] }, { unix: ['/run/.s.PGSQL.16432'] }, ['/run/.s.PGSQL.6432']],
  [udp(40_000), udp(40_001), undefined],
  [{ unix: ['/tmp/worker-164320'] }, { unix: ['/tmp/worker-164399'] }, undefined],
])('judges the change from %j to %j, and accepts no change', async (before, after, lost) => {
  const { code, details } = await move([200], HOLD, [before, after]);
  expect([code, details]).toEqual(lost ? ['unit_socket_lost', { lost }] : [undefined, undefined]);
  expect((await move([200], HOLD, [before, before])).code).toBeUndefined();
});
