import { expect, it } from 'vitest';
import { agentStatus, host, hubStatus } from '../fixtures/answers.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../ports.ts';

const env = { ROLLCALL_HUB_POD: 'ops/pod/hub-0/hub' };

it('finds the pod of the host that a hint is about', async () => {
  const detail = `${host.id} has a problem. Run \`rollcall agent status\` there.`;
  const attributes = { 'rollcall.pod': 'shop/pod/api-1/sidecar' };
  const inventory = { capacity: {}, clamped: {}, attributes, reportedAt: hubStatus.time };
  const answers = {
    hubStatus: { ...hubStatus, checks: [{ name: 'hosts', ok: false, detail }] },
    listHosts: {
      hosts: [
        { ...host, inventory },
        { ...host, id: 'unnamed' },
      ],
    },
  };
  expect((await transcript(['hub', 'status'], { answers, env })).stdout).toContain(
    '`kubectl exec -it -n shop api-1 -c sidecar -- rollcall agent status`',
  );
  expect((await transcript(['hub', 'status'], { answers })).stdout).not.toContain('kubectl');
});

it('leaves the text of an export', async () => {
  const risk = { code: 'log_truncated', for: 'all', reason: 'see `rollcall status`' } as const;
  const answers = {
    exportSetup: {
      raw: JSON.stringify({ version: 1, secrets: { api: { used_by: ['all'], accepted_risks: [risk] } } }),
    },
  };
  expect((await transcript(['export'], { answers, env })).stdout).toContain(risk.reason);
});

it.each(['backup', 'restore'])('refuses a terminal for the bytes of hub %s', async (verb) => {
  expect(await transcript(['hub', verb, '-'], { terminal: [] })).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining('`-t`'),
  });
});

it.each([
  [{}, 3],
  [agentStatus.held, 0],
])('waits for a join, but not for the hub: %j', async (held, exit) => {
  const readAgentStatus: AgentPackage['readAgentStatus'] = async () => ({ ...agentStatus, held, hubReachable: false });
  const parts = { '@rollcall/agent': async () => ({ readAgentStatus }) as AgentPackage };
  expect(await transcript(['agent', 'wait', '--joined', '--timeout', '1s'], { parts })).toMatchObject({ exit });
});
