import type { AgentStatusAnswer, ListenerStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { durableState, random } from '../fleet.fixture.ts';
import { decideStart } from '../startup/start.ts';
import { describeAgent } from './agent-status.ts';
import { evaluateAgent } from './evaluate-agent.ts';
import type { ObservedAgent } from './observed-agent.ts';

function codesOf(listener: ListenerStatus | undefined): readonly string[] {
  const running: AgentStatusAnswer = describeAgent(decideStart(durableState(), {}, random), listener);
  const agent: ObservedAgent = {
    directory: '/var/lib/agent',
    uid: 0,
    directoryInfo: { state: 'exists', kind: 'directory', mode: 0o700, uid: 0 },
    directoryUnwritable: null,
    slots: [
      {
        path: '/var/lib/agent/state-a',
        info: { state: 'exists', kind: 'file', mode: 0o600, uid: 0 },
        content: 'whole',
      },
    ],
    socketPathBytes: 30,
    freeBytes: null,
    nowMs: 0,
    identity: { host: 'agent-7', hubRoot: '', hasCredential: true },
    hubs: [],
    given: [],
    running,
  };
  return evaluateAgent(agent).map(({ code }) => code);
}

it.each<[string, ListenerStatus | undefined, readonly string[]]>([
  ['closed', { open: false, address: '0.0.0.0:7444', reason: 'listener_unconfirmed' }, ['listener_closed']],
  ['not bound', { open: false, address: '0.0.0.0:7444', reason: 'listen_failed' }, ['listener_closed']],
  ['open', { open: true, address: '0.0.0.0:7444', reason: null }, []],
  ['not configured', { open: false, address: null, reason: 'listener_not_configured' }, []],
  ['missing from the status', undefined, []],
])('a listener that is %s', (_, listener, codes) => {
  expect(codesOf(listener)).toEqual(codes);
});
