/** Hosts of the sandbox cloud that die or lie. During every test, a sandbox on a healthy host must lose nothing. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { COUNTER, Traffic } from '../../../examples/sandbox-cloud/demo/traffic.ts';
import { findTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { failure, useCloud } from './use-cloud.ts';

// Runs only on Linux, as the process runtime does.
describe.runIf(process.platform === 'linux')('a faulty host', () => {
  /** Has a `cp` that waits after copying while the file `hold` exists. That keeps a create or a snapshot unfinished. */
  let tools: string;
  beforeAll(() => {
    tools = mkdtempSync(join(tmpdir(), 'sandbox-tools-'));
    const wait = `while [ -e ${tools}/hold ]; do echo > ${tools}/held-$PPID; sleep 0.1; done`;
    writeFileSync(`${tools}/cp`, `#!/bin/sh\n${findTool('cp')} "$@" || exit\n${wait}\n`, { mode: 0o700 });
    vi.stubEnv('PATH', `${tools}:${process.env['PATH']}`);
    return () => rmSync(tools, { recursive: true });
  });

  const { cloud, start, sh } = useCloud(['faulty', 'healthy'], '--lease-timeout 15s');
  const create = (spec = {}) => cloud().api.call('POST', '/sandboxes', spec);
  const stored = (path: string) => readdirSync(`${cloud().dir}/faulty/daemon/process/${path}`);
  const counter = { command: ['sh', '-c', COUNTER] };
  let bystander: { id: string; traffic: Traffic };
  let slots = 0;

  async function kill(name: string): Promise<void> {
    const child = cloud().processes.get(name);
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  /** The new daemon claims more room than any before. So it wins placements, and its report is recognizable. */
  async function restartDaemon(): Promise<void> {
    await kill('daemon-faulty');
    slots += 100;
    await cloud().startDaemon('faulty', `--slots ${slots} --memory-mb 1000000`);
    await untilFree((free) => free > slots - 100 && free > 8);
  }

  function untilFree(test: (slots: number) => boolean): Promise<unknown> {
    return waitUntil('the faulty host is ready', async () => {
      return (await cloud().api.hosts()).some(
        ({ id, status, free }) => id === 'faulty' && status === 'ready' && test(free.slots),
      );
    });
  }

  async function createOnFaulty(): Promise<string> {
    const { id, hostId } = await create(counter);
    expect(hostId).toBe('faulty');
    await sh(`echo kept | sandbox cp - ${id}:note`);
    return id;
  }

  async function killDuringCopy(line: string): Promise<unknown> {
    writeFileSync(`${tools}/hold`, '');
    const { ended } = start(line);
    await waitUntil('the daemon copies', () =>
      existsSync(`${tools}/held-${cloud().processes.get('daemon-faulty')?.pid}`),
    );
    await kill('daemon-faulty');
    rmSync(`${tools}/hold`);
    return ended;
  }

  /** The log starts at 1 and has no gap, so the main process is still the first one. */
  async function expectRunning(id: string): Promise<void> {
    await waitUntil('the sandbox is usable', async () => (await sh(`sandbox exec ${id} cat note`)) === 'kept', {
      refusals: ['AssertionError'],
    });
    const traffic = new Traffic(cloud().api, id);
    await expectProgress(traffic);
    // The first time, old lines of the log count as progress.
    await expectProgress(traffic);
    await traffic.stop();
  }

  function expectProgress(traffic: Traffic): Promise<void> {
    const hasProgress = traffic.mark();
    return cloud().terminal.until('the streams carry new lines', async () => hasProgress());
  }

  beforeAll(async () => {
    await cloud().api.call('PUT', '/draining', { host: 'faulty', draining: true });
    const { id, hostId } = await create(counter);
    expect(hostId).toBe('healthy');
    await cloud().api.call('PUT', '/draining', { host: 'faulty', draining: false });
    bystander = { id, traffic: new Traffic(cloud().api, id) };
    await restartDaemon();
  });
  afterEach(async () => {
    await expectProgress(bystander.traffic);
    for (const { id } of await cloud().api.sandboxes())
      if (id !== bystander.id) await cloud().api.call('DELETE', `/sandboxes/${id}`);
  });
  afterAll(() => bystander.traffic.stop());

  it('keeps its streams when its agent is killed and restarted', async () => {
    const traffic = new Traffic(cloud().api, await createOnFaulty());
    await kill('agent-faulty');
    await expectProgress(traffic);
    cloud().startAgent('faulty');
    await waitUntil('the agent is healthy', () => cloud().rollcall('agent status --state faulty/state'), {
      refusals: ['exited with'],
    });
    await expectProgress(traffic);
    await traffic.stop();
  });

  it('refuses a second daemon with the same state directory', async () => {
    const main = join(import.meta.dirname, '../../../examples/sandbox-cloud/host/main.ts');
    const flags = '--state faulty/daemon --identity faulty/tls --agent none --control-plane https://127.0.0.1:1';
    const args = ['--conditions=rollcall-source', main, ...flags.split(' ')];
    const second = promisify(execFile)(process.execPath, args, { cwd: cloud().dir, timeout: 30_000 });
    await expect(second).rejects.toThrow('Another daemon uses faulty/daemon');
  });

  it('killed in an exec: the result is unknown, and the next daemon adopts the sandbox', async () => {
    const id = await createOnFaulty();
    const traffic = new Traffic(cloud().api, id);
    const running = start(`sandbox exec ${id} sh -c 'echo started; sleep 600'`);
    const following = start(`sandbox logs -f ${id}`);
    await Promise.all([running.printed('started'), following.printed('1'), expectProgress(traffic)]);
    await kill('daemon-faulty');
    for (const { ended } of [running, following]) expect(await ended).toMatchObject(failure('stream_broken'));
    await expect(expectProgress(traffic)).rejects.toThrow(id);
    expect(await start(`sandbox exec ${id} true`).ended).toMatchObject(failure('host_unreachable'));
    await restartDaemon();
    await expectRunning(id);
  });

  it('killed before it answers a create: another host gets the sandbox', async () => {
    const daemon = cloud().processes.get('daemon-faulty');
    daemon?.kill('SIGSTOP');
    const created = create();
    const offered = await waitUntil('the host gets the offer', async () => {
      return (await cloud().api.sandboxes()).find(({ hostId }) => hostId === 'faulty');
    }).finally(() => daemon?.kill('SIGKILL'));
    const sandbox = await created;
    expect(sandbox).toMatchObject({ hostId: 'healthy', state: 'running' });
    expect(sandbox.id).not.toBe(offered.id);
    expect(await cloud().api.sandboxes()).toMatchObject([{ id: bystander.id }, { id: sandbox.id }]);
    await restartDaemon();
  });

  it('killed in a create: the next daemon removes the incomplete sandbox', async () => {
    const id = await createOnFaulty();
    const snapshot = await sh(`sandbox snapshot ${id}`);
    const line = `sandbox run --snapshot ${snapshot} cat note`;
    expect(await killDuringCopy(line)).toMatchObject({
      code: 125,
      stderr: expect.stringContaining('host_unreachable'),
    });
    expect(stored('sandboxes')).toHaveLength(2);
    await restartDaemon();
    expect(stored('sandboxes')).toEqual([id]);
    expect(await cloud().api.sandboxes()).toMatchObject([{ id: bystander.id }, { id }]);
    expect(await sh(line)).toBe('kept');
    await sh(`sandbox rm-snapshot ${snapshot}`);
  });

  it('killed in a snapshot: no part of the snapshot remains, and the sandbox resumes', async () => {
    const id = await createOnFaulty();
    const notes = () => sh('find faulty/daemon -name note | wc -l');
    expect(await killDuringCopy(`sandbox snapshot ${id}`)).toMatchObject(failure('host_unreachable'));
    expect(await notes()).toBe('2');
    await restartDaemon();
    await expectRunning(id);
    expect(await sh('sandbox snapshots')).not.toContain('faulty');
    await waitUntil('the incomplete copy is removed', async () => (await notes()) === '1');
    expect(await sh(`sandbox exec $(sandbox fork ${id}) cat note`)).toBe('kept');
  });

  it('gone for longer than its lease: its sandbox is lost, and ends when the host returns', async () => {
    const id = await createOnFaulty();
    const pid = readFileSync(`${cloud().dir}/faulty/daemon/process/sandboxes/${id}/pid`, 'utf8');
    const isRunning = () => existsSync(`/proc/${pid}/cwd`);
    await Promise.all([kill('daemon-faulty'), kill('agent-faulty')]);
    await cloud().terminal.until('the host is reclaimed', async () => {
      return (await cloud().api.call('GET', `/sandboxes/${id}`)).state === 'lost';
    });
    expect(await create()).toMatchObject({ hostId: 'healthy' });
    expect(isRunning()).toBe(true);

    cloud().startAgent('faulty');
    await restartDaemon();
    await waitUntil('the host has deleted the sandbox', () => !isRunning() && stored('sandboxes').length === 0);
    expect(await start(`sandbox exec ${id} true`).ended).toMatchObject(failure('sandbox_lost'));
    await expectRunning(await createOnFaulty());
  });

  it('that lies about its capacity wins every placement, until it has a ceiling', async () => {
    const placed = await Promise.all(Array.from({ length: 4 }, () => create()));
    expect(placed.map(({ hostId }) => hostId)).toEqual(['faulty', 'faulty', 'faulty', 'faulty']);

    await cloud().rollcall('host ceiling faulty slots=5');
    await untilFree((free) => free === 1);
    expect(await cloud().rollcall('host show faulty --json')).toContain('over_ceiling');
    await waitUntil('the healthy host reports its room', async () => (await cloud().api.hosts())[1]?.free.slots === 7);
    for (let count = 0; count < 8; count += 1) placed.push(await create());
    expect(placed.filter(({ hostId }) => hostId === 'faulty')).toHaveLength(5);
    await expect(create()).rejects.toMatchObject({ code: 'no_capacity' });
  });
});
