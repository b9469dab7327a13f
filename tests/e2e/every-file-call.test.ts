/**
 * Injects a kill or an error at each system call on the agent's state directory, while it joins, applies a new version,
 * or replaces its host key. The agent must restart with the old or the new state, and never lose what the hub has seen.
 * `ROLLCALL_SWEEP=all` tests every call instead of a sample.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type DurableState,
  encodeDurableState,
  loadState,
  readAgentStatus,
  runAgent,
  systemFiles,
} from '@rollcall/agent';
import { canonicalJson } from '@rollcall/core/json';
import type { AgentStatusAnswer, ShowHostAnswer } from '@rollcall/protocol';
import { afterAll, describe, expect, it } from 'vitest';
import { type Child, startChild } from './harness/child.ts';
import {
  type Call,
  type CallFault,
  hasStrace,
  ONE_THREAD,
  readCalls,
  underStrace,
  wasInjected,
} from './harness/strace.ts';
import { sample, sweepsAll } from './harness/sweep.ts';
import { useFleet } from './harness/use-fleet.ts';
import { waitUntil } from './harness/wait-until.ts';

/** Kills per scenario when sampling. */
const SAMPLE_SIZE = 1;
const CONCURRENCY = sweepsAll ? 4 : 2;
const TIMEOUT_MS = 60_000;
const LONG = sweepsAll ? { timeout: 1_800_000 } : { timeout: 300_000 };

// Skipped if strace is missing or forbidden. The agent's unit tests inject faults into the same operations.
describe.skipIf(!hasStrace)('a fault at a file call of an agent', () => {
  const fleet = useFleet();
  /** Stop functions of the agents that run inside this process. */
  const running = new Set<() => Promise<void>>();
  const joined: string[] = [];
  afterAll(async () => {
    for (const stop of running) await stop();
  });

  it('while joining leaves either no state, or a complete state with the key that the hub pinned', LONG, async () => {
    await joinHost('plain');
    const made = readCalls(traceOf('plain'));
    expect(new Set(made.map(({ name }) => name))).toEqual(
      new Set(
        [
          'readlink',
          'statx',
          'mkdir',
          'openat',
          'fchmod',
          'newfstatat',
          'getdents64',
          'close',
          'unlink',
          'chmod',
        ].concat(['rename', 'write', 'fsync', 'read']),
      ),
    );
    await survive('boot', made, SAMPLE_SIZE, (fault, id) => joinHost(id, fault));
  });

  it('while applying a version leaves the old or the new assignment, and the host catches up', LONG, async () => {
    const canary = await fleet().joinAgent('canary');
    // Only the canary is online when the rotation starts.
    const hosts = [...joined];
    for (const id of hosts) await fleet().waitUntil(`${id} is silent`, async () => !(await show(id)).host.fresh);
    const { to } = (await fleet().ask<{ rotation: { to: number } }>('POST', '/v1/rotations', { secret: 'master' }))
      .rotation;
    for (const id of hosts)
      await fleet().waitUntil(`${id} is switched`, async () => (await show(id)).assignments[0]?.send === to);
    const next = () => hosts.shift() ?? 'no host is left';
    const made = readCalls(await applyVersion(next(), to));
    expect(made.filter(({ name }) => name === 'rename').length).toBeGreaterThan(1);
    await survive('apply', made, Math.min(SAMPLE_SIZE, hosts.length), (fault) => applyVersion(next(), to, fault));
    await canary.kill();
  });

  it('while the host key is replaced leaves the former key or the new one, and the rest as it was', LONG, async () => {
    const hosts = [...joined];
    const next = () => hosts.shift() ?? 'no host is left';
    const made = readCalls(await replaceKey(next()));
    await survive('key', made, Math.min(SAMPLE_SIZE, hosts.length), (fault) => replaceKey(next(), fault));
  });

  /** Runs a new host until it has proven a version, then stops it. */
  async function joinHost(id: string, fault?: CallFault): Promise<string> {
    const token = fleet().write(`${id}.token`, await fleet().addHost(id));
    const flags = ['--join', token];
    await runUntilProven(id, 1, flags, fault);
    const { host } = await show(id);
    const state = await load(id);
    // A key or proof that the hub has seen must already be on disk.
    if (host.pin !== null) expect(fingerprintOf(state)).toBe(host.pin.fingerprint);
    if (host.proven['master'] !== undefined) expect(state?.assignments.get('master')?.send).toBe(1);
    const status = await startAgain(id, flags, ({ held }) => held['master'] !== undefined);
    const after = await show(id);
    expect(after.host.pin?.fingerprint).toBe(status.fingerprint);
    if (state !== undefined) expect(status.fingerprint).toBe(fingerprintOf(state));
    expect(status.pin).toBe('pinned');
    joined.push(id);
    return traceOf(id);
  }

  /** Starts a host that was offline when the rotation began. */
  async function applyVersion(id: string, to: number, fault?: CallFault): Promise<string> {
    const before = await load(id);
    await runUntilProven(id, to, [], fault);
    const state = await load(id);
    const { assignments, host } = await show(id);
    const [seen] = assignments;
    const held = state?.assignments.get('master');
    expect(fingerprintOf(state)).toBe(fingerprintOf(before));
    expect([before?.assignments.get('master')?.revision, seen?.wanted.revision]).toContain(held?.revision);
    expect(held?.accept.map(({ version }) => version)).toContain(held?.send);
    expect(held?.revision).toBeGreaterThanOrEqual(seen?.acked?.revision ?? 0);
    if (host.proven['master']?.version === to) expect(held?.send).toBe(to);
    // The agent must keep running until its next heartbeat has proven the version.
    const hasProven = async () => (await show(id)).host.proven['master']?.version === to;
    await startAgain(id, [], async (status) => status.sends?.version === to && (await hasProven()));
    return traceOf(id);
  }

  async function replaceKey(id: string, fault?: CallFault): Promise<string> {
    const before = await load(id);
    const child = startTraced(id, ['reset-host-key', '--yes', '--json'], fault);
    const { code } = await child.ended;
    const state = await load(id);
    expect(restOf(state)).toBe(restOf(before));
    const isNew = fingerprintOf(state) !== fingerprintOf(before);
    if (code === 0) expect(JSON.parse(child.stdout())).toMatchObject({ fingerprint: fingerprintOf(state) });
    if (code === 0) expect(isNew).toBe(true);
    expectNoInternalError(child);
    if (fault === undefined) expect(code).toBe(0);
    // First the hub asks for a key that it does not know.
    const status = await startAgain(id, [], ({ pin }) => pin !== 'unknown');
    expect(status.fingerprint).toBe(fingerprintOf(state));
    expect(status.pin).toBe(isNew ? 'pending' : 'pinned');
    return traceOf(id);
  }

  async function runUntilProven(
    id: string,
    version: number,
    flags: readonly string[],
    fault?: CallFault,
  ): Promise<void> {
    const child = startTraced(id, ['start', '--log-level', 'debug', ...flags], fault);
    const isOver = async () => child.hasEnded() || (await show(id)).host.proven['master']?.version === version;
    await waitUntil(`${id} has ended, or proven`, isOver, { withinMs: TIMEOUT_MS, story: child.stderr });
    await child.kill('SIGTERM');
    expectNoInternalError(child);
  }

  /** Runs the agent in this process without faults, until it has a response and its status matches. */
  async function startAgain(
    id: string,
    flags: readonly string[],
    matches: (status: AgentStatusAnswer) => boolean | Promise<boolean>,
  ): Promise<AgentStatusAnswer> {
    const stopping = new AbortController();
    const [, join] = flags;
    const options = {
      stateDir: fleet().stateOf(id),
      logLevel: 'silent',
      ...(join === undefined ? {} : { join }),
    } as const;
    const agent = runAgent({ ...options, scanProcesses: 'none' }, { signal: stopping.signal });
    const stop = async () => {
      stopping.abort();
      await agent.catch(() => undefined);
    };
    running.add(stop);
    const isBack = fleet().waitUntil(
      `${id} is back`,
      async () => {
        const current = await readAgentStatus(fleet().stateOf(id));
        return current.lastAnswerAt !== null && (await matches(current)) ? current : undefined;
      },
      { withinMs: TIMEOUT_MS },
    );
    isBack.catch(() => undefined);
    // An agent that ends by itself could not start.
    const status = await Promise.race([isBack, agent.then(() => isBack)]);
    running.delete(stop);
    await stop();
    return status;
  }

  function startTraced(id: string, args: readonly string[], fault?: CallFault): Child {
    const directory = fleet().stateOf(id);
    const [verb = '', ...flags] = args;
    return startChild({
      name: id,
      args: ['agent', verb, '--state', directory, ...flags],
      recorder: fleet().recorder,
      env: { HOME: fleet().dir, ...ONE_THREAD },
      under: underStrace(pathsIn(directory), traceOf(id), fault),
    });
  }

  async function load(id: string): Promise<DurableState | undefined> {
    const directory = fleet().stateOf(id);
    if (!existsSync(directory)) return undefined;
    return (await loadState({ files: systemFiles, directory, uid: process.getuid?.() ?? 0 }))?.state;
  }

  const show = (id: string) => fleet().ask<ShowHostAnswer>('GET', `/v1/hosts/${id}`);
  const traceOf = (id: string) => join(fleet().dir, `${id}.trace`);

  /** Uses one host per fault, and checks that most faults were triggered. */
  async function survive(
    what: string,
    made: readonly Call[],
    sampleSize: number,
    inject: (fault: CallFault, id: string) => Promise<string>,
  ): Promise<void> {
    const faults = planFaults(made, sampleSize);
    const failed: string[] = [];
    let triggered = 0;
    const waiting = [...faults.entries()];
    const work = async () => {
      for (let [next] = waiting.splice(0, 1); next !== undefined; [next] = waiting.splice(0, 1)) {
        const [index, fault] = next;
        const id = `${what}-${index}`;
        try {
          if (wasInjected(await inject(fault, id))) triggered += 1;
        } catch (error) {
          failed.push(
            `${id}, ${fault.what} at ${fault.call.name} ${fault.call.nth}: ${String((error as Error).stack)}`,
          );
        }
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
    expect(failed).toEqual([]);
    // The number of calls varies with the number of heartbeats.
    expect(triggered, `of ${faults.length} faults at ${made.length} calls`).toBeGreaterThan(faults.length * 0.8);
  }
});

/** Plans a kill and an I/O error for each call, and a full disk for each write. */
function planFaults(made: readonly Call[], sampleSize: number): readonly CallFault[] {
  const changes = made.filter((call) => call.changes);
  const kills = made.map((call) => ({ call, what: 'KILL' }) as const);
  const errors = made.map((call) => ({ call, what: 'EIO' }) as const);
  const full = changes.map((call) => ({ call, what: 'ENOSPC' }) as const);
  if (sweepsAll) return [...kills, ...errors, ...full];
  const first = errors.filter(({ call }) => call.nth === 1);
  return [...sample(first, sampleSize), ...sample(kills, sampleSize), ...sample(full, Math.ceil(sampleSize / 4))];
}

/** Omits the lock files, whose names are random. The lock has separate unit tests. */
function pathsIn(directory: string): readonly string[] {
  const names = ['state-a', 'state-b', 'state.tmp', 'agent.sock', '.status', ...backupNames()];
  return [directory, ...names.map((name) => `${directory}/${name}`)];
}

/** The backup names that `reset-host-key` could use in the next 20 seconds. */
function backupNames(): readonly string[] {
  return Array.from({ length: 20 }, (_, second) => {
    const digits = new Date(Date.now() + second * 1_000).toISOString().replaceAll(/[^0-9]/g, '');
    return `state-before-${digits.slice(0, 14)}`;
  });
}

function fingerprintOf(state: DurableState | undefined): string | undefined {
  return state?.hostKeys[0]?.public.fingerprint;
}

function restOf(state: DurableState | undefined): string {
  return canonicalJson({ ...(state && encodeDurableState(state)), hostKeys: [] });
}

/** Every system error must map to a specific error code. */
function expectNoInternalError(child: Child): void {
  expect(child.stderr()).not.toMatch(/internal|unforeseen|unexpectedly|unexpected error|\bat .*\.js:/);
}
