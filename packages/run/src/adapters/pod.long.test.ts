/** A real wrapper with a mounted Secret, as in a pod. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { RunPlan } from '../plan.ts';
import { POD_HEADERS } from '../proxy/pod-messages.ts';
import { OLD, reservePort } from './front/front.fixture.ts';
import { createFolder } from './front/http/http.fixture.ts';
import { PLAN_VARIABLE } from './launch.ts';

const START_MS = 60_000;
const PROGRAM = `process.on('SIGWINCH', () => process.exit(7));
  http.createServer((_, response) => response.end()).listen(process.argv[1], process.argv[2]);`;

it('answers only its own probes, and drains before the program gets the stop signal of its image', async () => {
  const mount = createFolder();
  const port = await reservePort();
  const path = join(mount, 'token');
  writeFileSync(path, OLD.token);
  const holds = { holdLimit: 9, holdTimeoutMs: START_MS };
  const plan: RunPlan = {
    command: [process.execPath, '-e', PROGRAM, `${port.to.port}`, port.to.host],
    secrets: [{ secret: path, path, agentPath: path, variable: 'KEY', acceptPath: join(mount, 'accept') }],
    proxy: { ports: [port], places: { header: ['X-Token'] }, exemptPaths: [], trustedProxies: [], ...holds },
    restarts: true,
    service: 'api',
    budget: '1',
    drainTimeoutMs: START_MS,
    startTimeoutMs: START_MS,
    adaptsStartTimeout: false,
    isQuiet: true,
  };
  const env = { ...process.env, [PLAN_VARIABLE]: JSON.stringify(plan) };
  const main = ['--conditions=rollcall-source', join(import.meta.dirname, 'run-main.ts')];
  const wrapper = spawn(process.execPath, main, { env, stdio: 'ignore' });
  const ended = once(wrapper, 'exit');
  onTestFinished(() => void wrapper.kill());
  const probe = async (address: string): Promise<unknown> => {
    const headers = { 'X-Token': OLD.token, [POD_HEADERS.address]: address };
    const response = await fetch(`http://${port.listen.text}`, { headers });
    return [response.status, response.headers.get(POD_HEADERS.reached)];
  };
  await expect.poll(() => probe(port.listen.host), { timeout: START_MS }).toEqual([200, port.listen.host]);
  expect(await probe(port.to.host)).toEqual([421, null]);

  const signaledMs = performance.now();
  wrapper.kill('SIGWINCH');
  expect(await ended).toEqual([7, null]);
  expect(performance.now() - signaledMs).toBeGreaterThan(5_000);
}, 120_000);
