import { RollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import { holdTurn } from './in-turn.ts';

const MINUTE_MS = 60_000;

/** `answerAt` is what the agent knows after that many minutes. */
async function connect(answerAt: (minutes: number) => object, change = async () => 'changed') {
  let [nowMs, changedAtMs]: [number, number?] = [0];
  const [steps, said]: [string[], string[]] = [[], []];
  const sleep = (ms: number, signal?: AbortSignal): Promise<void> => {
    if (signal)
      return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())));
    nowMs += ms;
    return Promise.resolve();
  };
  const ask = async (step: string) => {
    steps.push(step);
    return { hasTurn: false, ...answerAt(nowMs / MINUTE_MS) };
  };
  const ports = { clock: { monotonic: () => nowMs, sleep }, ask, say: (text: string) => said.push(text) };
  const result = await holdTurn(ports, 'web.service', () => {
    changedAtMs = nowMs;
    return change();
  }).catch((error: unknown) => ({ code: (error as RollcallError).code, ...(error as RollcallError).details }));
  return { result, minutes: changedAtMs && changedAtMs / MINUTE_MS, last: steps.at(-1), said };
}

it('changes the unit as soon as it has the restart slot, and then releases the slot', async () => {
  expect(await connect(() => ({ hasTurn: true }))).toEqual({ result: 'changed', minutes: 0, last: 'done', said: [] });
});

it('waits as long as the queue moves, and names each host once', async () => {
  const run = await connect((at) => (at < 16 ? { holder: at < 8 ? 'a' : 'b' } : { hasTurn: true }));
  expect(run).toMatchObject({ result: 'changed', minutes: 16 });
  expect(run.said).toEqual(['a', 'b'].map((host) => `Waiting for the restart of web.service on ${host}.`));
});

it('changes nothing while another instance keeps the slot, even if the hub then stops answering', async () => {
  const run = await connect((at) => (at < 1 ? { holder: 'a' } : {}));
  expect(run).toMatchObject({ result: { code: 'unit_turn_held', host: 'a' }, minutes: undefined, last: 'done' });
});

it('continues with a warning if the hub does not answer', async () => {
  expect(await connect(() => ({}))).toMatchObject({ result: 'changed', said: [expect.stringMatching(/^Warning/)] });
});

it.each([
  ['unit_down', 'down'],
  ['unit_connected_down', 'down'],
  ['unit_change_undone', 'done'],
] as const)('after %s, tells the agent: %s', async (code, last) => {
  const run = await connect(
    () => ({ hasTurn: true }),
    () => Promise.reject(new RollcallError(code)),
  );
  expect(run).toMatchObject({ result: { code }, last });
});
