/** The agent's collector against the wrapper's log, through their messages. */
import { hash } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import type { Clock } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { numberOf, parseAnswer, parseQuestion, tokensOfMount, UseLog } from '@rollcall/run/internal/pods';
import { beforeEach, expect, it } from 'vitest';
import { type KeptPod, type ServicePods, WrappedPods } from './wrapped-pods.ts';

let nowMs = 0;
let pod: { log: UseLog; accept: string; holds: string; isListed: boolean; losesAnswers: boolean };
let agent: WrappedPods;
let seen: string[];

const clock: Pick<Clock, 'monotonic' | 'sleep'> = {
  monotonic: () => nowMs,
  sleep: async (ms) => {
    nowMs += ms;
  },
};
const source: ServicePods = {
  list: async () => (pod.isListed ? [{ name: 'api-1', address: '10.0.0.1', port: 80, isReady: true }] : []),
  async ask(_endpoint, question) {
    const accept = tokensOfMount({ send: pod.holds, accept: pod.accept }, undefined)?.accept ?? [];
    const answer = pod.log.answer(parseQuestion(JSON.stringify(question)), accept, pod.holds);
    if (answer === undefined || pod.losesAnswers) throw new Error('no answer');
    return parseAnswer(utf8(JSON.stringify(answer)));
  },
  close: () => undefined,
};

function startAgent(tokens: readonly string[] = ['old', 'new'], kept: readonly KeptPod[] = [], pods = source): void {
  agent = new WrappedPods(
    clock,
    pods,
    {
      note: ({ version, source: address, count, ageMs }) =>
        seen.push(`${count} of ${version} from ${address}, ${ageMs} ago`),
      interrupt: () => seen.push('interrupted'),
    },
    kept,
  );
  const accept = tokens.map((token, at) => ({ version: at + 1, value: new SecretBytes('token', utf8(token)) }));
  agent.hold({ secret: 'api', send: 2, accept } as Partial<Assignment> as Assignment);
}

const call = (token: string, address = 'job'): void => pod.log.count(numberOf(hash('sha256', token)), address, '');

/** Returns what the round has noted, and the gaps after it. */
async function collect(): Promise<string[]> {
  seen = [];
  await agent.collect();
  return [...seen, ...agent.gaps().map(({ code }) => code)];
}

beforeEach(async () => {
  pod = { log: new UseLog(clock, 'first'), accept: 'old\nnew', holds: 'new', isListed: true, losesAnswers: false };
  startAgent();
  await collect();
});

it('counts each use once, across a lost answer and a restart of the agent', async () => {
  call('old');
  call('old');
  pod.losesAnswers = true;
  nowMs += 6_000;
  expect(await collect()).toEqual(['log_behind']);
  pod.losesAnswers = false;
  expect(await collect()).toEqual(['2 of 1 from job, 6000 ago']);
  expect(await collect()).toEqual([]);
  call('new');
  startAgent();
  expect(await collect()).toEqual(['1 of 2 from job, 0 ago']);
});

it.each([true, false])(
  'continues after an orderly restart of the agent, if the pod is still there: %s',
  async (isListed) => {
    call('old');
    await collect();
    startAgent(undefined, agent.encode());
    expect(agent.gaps()).toEqual([{ code: 'log_behind' }]);
    pod.isListed = isListed;
    expect(await collect()).toEqual(isListed ? [] : ['interrupted']);
  },
);

it('lets one pod at a time restart its program', async () => {
  const holds = new Map([
    ['a', 1],
    ['b', 1],
  ]);
  startAgent(undefined, [], {
    ...source,
    list: async () => [...holds.keys()].map((name) => ({ name, address: name, port: 80, isReady: true })),
    async ask({ name }, { mayRestart }) {
      if (mayRestart) seen.push(name);
      return { run: name, until: 0, uses: [], accepts: [1, 2], holds: holds.get(name) ?? 0, flags: [] };
    },
  });
  for (const [version, turn] of [
    [1, 'a'],
    [0, 'a'],
    [2, 'b'],
  ] as const) {
    holds.set('a', version);
    await collect();
    expect(await collect()).toEqual([turn, 'log_behind']);
  }
});

it('collects from a wrapped canary, and reports the other pod', async () => {
  startAgent(undefined, [], {
    ...source,
    list: async () => [...(await source.list()), { name: 'plain', address: '10.0.0.2', port: 80, isReady: true }],
    ask: async (endpoint, question) => (endpoint.name === 'plain' ? 'unwrapped' : source.ask(endpoint, question)),
  });
  call('old');
  expect(await collect()).toEqual(['1 of 1 from job, 0 ago', 'usage_incomplete']);
});

it('answers only the holder of an accepted token', async () => {
  call('old');
  startAgent(['other', 'tokens']);
  expect(await collect()).toEqual([]);
  startAgent();
  expect(await collect()).toHaveLength(1);
});

it('reports log_behind until it has read all uses of a pod', async () => {
  for (let at = 0; at <= 1_000; at += 1) call('old', `job-${at}`);
  expect((await collect()).slice(1_000)).toEqual(['log_behind']);
  expect(await collect()).toEqual(['1 of 1 from job-1000, 0 ago']);
});

it.each([true, false])(
  'interrupts the counts when a pod disappears, unless it gave a final answer: %s',
  async (isOrderly) => {
    if (isOrderly) await pod.log.linger(() => false);
    await collect();
    pod.isListed = false;
    expect(await collect()).toEqual(isOrderly ? [] : ['interrupted']);
  },
);

it('reports a restarted container, and reads it from the start', async () => {
  call('new');
  await collect();
  pod.log = new UseLog(clock, 'second');
  call('old');
  expect(await collect()).toEqual(['interrupted', '1 of 1 from job, 0 ago']);
});

it('blocks a rotation for an outdated mount, an outdated program and a failed start', async () => {
  expect([agent.isOutdated(), agent.problem()]).toEqual([false, undefined]);
  Object.assign(pod, { accept: 'old', holds: 'old' });
  pod.log.claims = (['failed', 'exposed'] as const).map((kind) => ({ kind, version: 0, id: 1 }));
  expect(await collect()).toEqual(['log_behind', 'backend_exposed']);
  expect([agent.isOutdated(), agent.problem()]).toEqual([true, 'run_restart_failed']);
});

it('reports for how many hours pods have been killed, but only within one rotation', async () => {
  const killAfter = async (hours: number): Promise<unknown> => {
    nowMs += hours * 3_600_000;
    pod.log = new UseLog(clock, `run-${nowMs}`);
    expect(await collect()).toContain('interrupted');
    return agent.gaps();
  };
  expect([await killAfter(24), await killAfter(0.5)]).toEqual([[], []]);
  expect(await killAfter(24)).toEqual([{ code: 'pods_lost', count: 24, place: 'pod/api-1' }]);
  const accept = [{ version: 2, value: new SecretBytes('token', utf8('new')) }];
  agent.hold({ secret: 'api', send: 2, accept } as Partial<Assignment> as Assignment);
  expect([await killAfter(24), await killAfter(24)]).toEqual([[], []]);
});

it('reports other credentials as notes, and only dropped or unread callers as gaps', async () => {
  expect(agent.notes()).toEqual({ wrapper: {} });
  pod.log.claims = (['declines', 'shares', 'drops', 'unread'] as const).map((kind) => ({ kind, version: 0, id: 1 }));
  expect(await collect()).toEqual(['callers_dropped', 'requests_unread']);
  expect(agent.notes()).toEqual({ wrapper: { refusesOthers: true, hasOtherLogins: true } });
});

it('reports that a wrapper signs JWTs as a note, and as no gap', async () => {
  pod.log.claims = [{ kind: 'signs', version: 0, id: 1 }];
  expect([await collect(), agent.notes()]).toEqual([[], { wrapper: { signsJwts: true } }]);
});

it('waits while a pod lacks the key of a new agent, reports a problem after a delay, and loses no caller', async () => {
  let hasKey = false;
  call('old');
  startAgent(undefined, [], { ...source, ask: async (...asked) => (hasKey ? source.ask(...asked) : 'refused') });
  expect([await collect(), agent.problem()]).toEqual([['log_behind'], undefined]);
  nowMs += 200_000;
  expect([await collect(), agent.problem()]).toEqual([['log_behind'], 'pod_refuses_agent']);
  hasKey = true;
  expect([await collect(), agent.problem()]).toEqual([['1 of 1 from job, 200000 ago'], undefined]);
});
