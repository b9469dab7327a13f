import { GENERATED } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { agentStatus } from '../fixtures/answers.fixture.ts';
import { systemError, transcript } from '../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../ports.ts';

it.each([
  ['run: proxy', []],
  ['run: environment', []],
  ['send_only: true', ['/s.d/api.yaml']],
])('service add over a service with `%s` tries to write %j', async (setting, expected) => {
  const text = `${GENERATED}\ntoken_files: [{ name: api, path: /s.d/tokens/api, secret: fleet, ${setting} }]`;
  const agent: Partial<AgentPackage> = { readAgentStatus: async () => agentStatus };
  const written: string[] = [];
  const { stderr } = await transcript('service add api --secret fleet --send-only --state /s'.split(' '), {
    files: { '/s.yaml': { text: 'state: /s' }, '/s.d': {}, '/s.d/api.yaml': { text } },
    parts: { '@rollcall/agent': async () => agent as AgentPackage },
    configFiles: {
      list: async () => ['api.yaml'],
      read: async () => undefined,
      put: async ({ path }) => {
        written.push(path);
        throw systemError('EROFS');
      },
    },
  });
  expect(written).toEqual(expected);
  expect(/service\s+remove\s+api\s+--state\s+\/s/.test(stderr)).toBe(expected.length === 0);
});
