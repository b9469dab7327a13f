/** The markers and the wait of `service pause`, with a real state directory and a fake agent. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { expect, it, onTestFinished } from 'vitest';
import type { ConfigFile } from '../config/config-files.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { pauseProgram, resumeProgram } from './change-pause.ts';
import { readPauses } from './read-pauses.ts';

const PATH = '/etc/web.env';
const text = JSON.stringify({ token_files: [{ name: 'web', path: PATH, secret: 'api', in_place: true }] });
const reporting = (problem: string | null) => ({ canPause: true, tokenFiles: [{ path: PATH, problem }] });

/** `status` is the answer of the agent, or its error. */
function createHost(status: object) {
  const stateDir = mkdtempSync(`${tmpdir()}/rollcall-pause-`);
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const answer = () => (status instanceof Error ? Promise.reject(status) : Promise.resolve(status));
  let nowMs = 0;
  const io = {
    clock: {
      monotonic: () => nowMs,
      async sleep(ms: number) {
        nowMs += ms;
      },
    },
    parts: { '@rollcall/agent': async () => ({ readAgentStatus: answer, reloadAgent: answer }) },
    configFiles: {
      uid: 1_000,
      remove: async (path: string) => rmSync(path),
      async put(file: ConfigFile) {
        mkdirSync(dirname(file.path), { recursive: true });
        writeFileSync(file.path, file.text);
      },
    },
  };
  const context = { io } as unknown as Context;
  const setup = { stateDir, main: { file: 'agent.yaml', text }, dropIns: [] } as unknown as AgentSetup;
  return {
    pause: () => pauseProgram(context, setup, PATH),
    resume: () => resumeProgram(context, setup, PATH),
    pausedAs: async () => (await readPauses(setup)).pausedAs(PATH),
  };
}

it.each([
  ['a running agent', reporting('service_paused'), true],
  ['a stopped agent', new RollcallError('agent_not_running'), false],
])('pauses and resumes with %s, and can be repeated', async (_what, status, isAgentRunning) => {
  const host = createHost(status);
  expect(await host.pause()).toMatchObject({ changed: true, files: [PATH], isAgentRunning });
  expect([await host.pausedAs(), (await host.pause()).changed]).toEqual([PATH, false]);
  expect(await host.resume()).toMatchObject({ changed: true, isAgentRunning });
  expect([await host.pausedAs(), (await host.resume()).changed]).toEqual([undefined, false]);
});

it.each([
  ['an earlier release', 'pause_agent_too_old', { tokenFiles: [] }, undefined],
  ['unfinished work', 'pause_unconfirmed', reporting(null), PATH],
  ['no answer', 'agent_no_answer', new RollcallError('agent_no_answer'), undefined],
])('does not claim a pause for an agent with %s', async (_what, code, status, pausedAs) => {
  const host = createHost(status);
  await expect(host.pause()).rejects.toMatchObject({ code });
  expect(await host.pausedAs()).toBe(pausedAs);
});
