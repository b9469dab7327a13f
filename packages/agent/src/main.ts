/** The agent's entry point: locks the state directory, decides who this host is, and serves until it is stopped. */

import { hostname } from 'node:os';
import { errorTable, isRollcallError } from '@rollcall/core/errors';
import { setLoginScope } from '@rollcall/platforms/internal/login-scope';
import { CALLER_IDENTITY, LISTENER_IDENTITY, parseListenAddress } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog, logProxyFallbacks } from '@rollcall/protocol/adapters/log';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { assertSafeForRoot } from '@rollcall/protocol/adapters/safe-paths';
import { makeCertificateRequest } from './adapters/hub/certificate-key.ts';
import { createTlsTransport } from './adapters/hub/tls-transport.ts';
import { lockWhenWritable } from './adapters/state/late-lock.ts';
import { readInputFile } from './adapters/system/read-input-file.ts';
import { readMachine } from './adapters/system/read-machine.ts';
import { resolveDirectory, systemFiles } from './adapters/system/system-files.ts';
import type { AgentOptions } from './adapters/wiring/context.ts';
import { serve } from './adapters/wiring/serve.ts';
import type { AgentControl } from './loop/loop.ts';
import { assertSameMachine, reportCopy, unlessReplaced } from './startup/copied-state.ts';
import { readGiven, tolerateAbsent } from './startup/read-given.ts';
import { decideStart } from './startup/start.ts';
import { loadState, prepareDirectory } from './state/load.ts';
import { createPersist, type Persist } from './state/persist.ts';

export type { AgentOptions };

const REPORT_COPY_MS = 15_000;

/**
 * Runs an agent. Resolves after `signal` is aborted, or, without one, after SIGTERM or SIGINT. Rejects with a
 * `RollcallError` when it cannot start.
 */
export async function runAgent(options: AgentOptions, control: AgentControl = {}): Promise<void> {
  const log = createLog(options.logLevel ?? 'info');
  logProxyFallbacks(log);
  const listen = options.listen === undefined ? undefined : parseListenAddress(options.listen);
  const read = await readGiven(options, readInputFile);
  await assertSafeForRoot(options.stateDir);
  const directory = await resolveDirectory(options.stateDir);
  const place = { files: systemFiles, directory, uid: process.getuid?.() ?? 0 };
  await prepareDirectory(place);
  setLoginScope({ isCommand: false, directory, log });
  const lock = await lockWhenWritable(directory, systemRandom);
  try {
    const loaded = await loadState(place);
    lock.runsOn(loaded?.inForce, async () => (await loadState(place))?.inForce);
    if (loaded?.damaged !== undefined) {
      log.warn('a state file is damaged, so the agent uses the other state file; check the disk', {
        file: loaded.damaged,
      });
    }
    tolerateAbsent(read, loaded?.state.assignments.has('master') ?? false, log);
    const { workloadApi = [] } = options;
    const isServer = listen !== undefined || workloadApi.some(({ identity }) => identity === LISTENER_IDENTITY);
    const listening = isServer ? { makeListenerRequest: makeCertificateRequest } : {};
    const hasCallerSocket = workloadApi.some(({ identity }) => identity === CALLER_IDENTITY);
    const given = { machineName: hostname(), ...read.given, ...listening, hasCallerSocket };
    const stored = await unlessReplaced(place, loaded?.state, given, readMachine);
    await assertSameMachine(place, stored?.host, given, readMachine).catch(async (error: unknown) => {
      if (isRollcallError(error, 'state_copied') && stored?.membership !== undefined) {
        const transport = createTlsTransport({ clock: createSystemClock(), log });
        const copy = decideStart(stored, given.hubs === undefined ? {} : { hubs: given.hubs }, systemRandom);
        await reportCopy(transport, copy, AbortSignal.timeout(REPORT_COPY_MS));
        transport.close();
      }
      throw error;
    });
    const initial = decideStart(stored, given, systemRandom);
    for (const code of initial.warnings) log.warn(errorTable[code].text, { code, hint: errorTable[code].hint });
    const write = createPersist(systemFiles, directory, loaded?.inForce);
    const persist: Persist = async (state) => {
      await lock.take();
      await write(state);
    };
    await serve({ options, place, lock, log, initial, persist, listen }, control);
  } finally {
    await lock.release();
  }
}
