/** The front, the agent's turns and systemd's restarts are scripted. */
import { setImmediate } from 'node:timers/promises';
import { isRollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import { holdTurn } from '../../connect/change/in-turn.ts';
import type { Connected } from '../../connect/connect.ts';
import type { BypassedServer } from '../../connect/prove/end-bypass.ts';
import { describeFailure } from '../../failure.ts';
import type { Context } from '../../verb.ts';
import { offerRestart } from './end-bypass.ts';

const RESTART = 'restart';
const EXITED = 'The program exited with status 1.';
const ignore = (): void => undefined;
const connected = {
  ...{ hasRestarted: false, isBypassed: true, isSpared: true },
  plan: {
    ...{ kind: 'plain', watched: ['/etc/web.conf'] },
    to: { unit: 'web.service' },
    front: { to: { front: 'front.service' } },
  },
} as unknown as Connected;

interface Script {
  readonly hasBypass?: boolean;
  /** Of the first restarts. */
  readonly problems?: string[];
}

/** Without `answer`, the terminal closes at the question. */
async function offer(answer: string | undefined, { hasBypass = true, problems = [] }: Script = {}, given = connected) {
  const events: string[] = [];
  const ask = async (): Promise<string> => {
    events.push('ask');
    if (answer === undefined) throw new Error('closed');
    return answer;
  };
  const askTurn = async (step: string) => {
    if (!events.includes(`turn ${step}`)) events.push(`turn ${step}`);
    return { hasTurn: true };
  };
  const clock = { monotonic: () => 0, sleep: () => setImmediate() };
  const server: BypassedServer = {
    staysBypassed: async () => hasBypass,
    inTurn: (change) => holdTurn({ clock, ask: askTurn, say: ignore }, 'web.service', change),
    prepareRestart: async () => async () => {
      events.push(RESTART);
      return problems.shift();
    },
  };
  const machine = { holdInterrupts: () => ({ [Symbol.dispose]: ignore }) };
  const io = { stdin: { ask }, stderr: { write: ignore }, machine };
  const context = { io, view: { width: 100 }, progress: ignore } as unknown as Context;
  const result = await offerRestart(context, given, () => server).catch((error: unknown) => {
    if (!isRollcallError(error)) throw error;
    return describeFailure(error);
  });
  return { result, events };
}

it('restarts the unit in its turn, and then claims nothing about the files that it opened', async () => {
  expect(await offer('y')).toMatchObject({
    result: { hasRestarted: true, isBypassed: false, isSpared: false, plan: { watched: [] } },
    events: ['ask', 'turn hold', RESTART, 'turn done'],
  });
});

it.each(['n', '', undefined])('leaves the unit and its warning as they are after the answer %j', async (answer) => {
  expect(await offer(answer)).toEqual({ result: connected, events: ['ask'] });
});

it('asks nothing if the connections have ended meanwhile', async () => {
  expect(await offer('y', { hasBypass: false })).toEqual({ result: { ...connected, isBypassed: false }, events: [] });
});

it.each([
  ['a unit without such connections', { ...connected, isBypassed: false }],
  ['a Compose service', { ...connected, plan: { ...connected.plan, kind: 'compose' } } as Connected],
])('offers nothing for %s', async (_what, given) => {
  expect(await offer('y', {}, given)).toEqual({ result: given, events: [] });
});

it('restarts once more after a failure', async () => {
  expect(await offer('y', { problems: [EXITED] })).toMatchObject({
    result: { hasRestarted: true },
    events: ['ask', 'turn hold', RESTART, RESTART, 'turn done'],
  });
});

it('says after two failures that the unit is connected and down, and keeps other hosts from restarting', async () => {
  const now = 'The program did not stay up.';
  expect(await offer('y', { problems: [EXITED, now] })).toMatchObject({
    result: {
      code: 'unit_connected_down',
      message: 'The unit is connected, but DOES NOT WORK since its restart.',
      details: { cause: EXITED, now, log: 'journalctl -u web.service' },
    },
    events: ['ask', 'turn hold', RESTART, RESTART, 'turn down'],
  });
});
