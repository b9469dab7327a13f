/** Waits for the container of a Compose service, and moves this process into its network. That needs root. */
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { RollcallError } from '@rollcall/core/errors';
import { type Container, invocationOf, isRunning, labelsOf, parseComposeUnit } from '@rollcall/core/internal/units';
import { filterQuery, listContainersOf, openEngine } from '@rollcall/platforms/internal/docker';
import { attempt } from '../files/usable-files.ts';
import { lastError, libc } from '../system/libc.ts';
import type { ServerRun } from './server-run.ts';

const CLONE_NEWNET = 0x4000_0000;
/** While the engine does not run. */
const RETRY_MS = 200;

/** Only the main thread moves. It opens all sockets, and `/proc/net` follows it. */
export async function enterContainer(unit: string): Promise<ServerRun> {
  for (let isEarlier = true; ; isEarlier = false) {
    const done = new AbortController();
    try {
      // First, so that no start falls between the list and the events.
      const { started } = await watchStarts(unit, done.signal);
      const run = (await listContainersOf(unit)).filter(isRunning).map(enter).find(Boolean);
      if (run !== undefined) return { ...run, isEarlier };
      await started;
    } catch (error) {
      if (error instanceof RollcallError) throw error;
      await sleep(RETRY_MS);
    } finally {
      done.abort();
    }
  }
}

/** `started` also resolves when the engine goes. */
async function watchStarts(unit: string, signal: AbortSignal): Promise<{ readonly started: Promise<unknown> }> {
  const service = parseComposeUnit(unit);
  const query = filterQuery({ type: ['container'], event: ['start'], label: service ? labelsOf(service) : [] });
  const events = await openEngine(`/events?${query}`, signal);
  if (events === undefined) throw new Error('cannot read the event stream of Docker');
  return { started: new Promise((end) => events.on('data', end).on('error', end).on('close', end)) };
}

/** `undefined` if the container has ended meanwhile. */
function enter(container: Container): Omit<ServerRun, 'isEarlier'> | undefined {
  const { Pid } = container.State;
  const group = attempt(() => /^0::(.*)/m.exec(readFileSync(`/proc/${Pid}/cgroup`, 'utf8'))?.[1]);
  const network = attempt(() => openSync(`/proc/${Pid}/ns/net`, 'r'));
  if (network === undefined) return undefined;
  const cause = libc().setns(network, CLONE_NEWNET) === 0 ? undefined : lastError();
  closeSync(network);
  if (cause !== undefined) throw new RollcallError('front_unsupported', { cause: `setns: ${cause}` });
  const invocation = invocationOf(container);
  return { invocation: () => (exists(Pid) ? invocation : ''), group: group ?? '' };
}

/** The front's own user sees no other process, and may signal none. */
function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}
