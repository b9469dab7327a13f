/**
 * The entry points for the CLI commands that inspect or control an agent from another process, such as `rollcall agent
 * status` and `rollcall doctor`. Each function connects the logic to the real file system, clock and network. A running
 * agent is reached through the status socket in its state directory.
 */

import { hostname } from 'node:os';
import { RollcallError } from '@rollcall/core/errors';
import { parseHostId, parseJoinToken, parseTokenFile } from '@rollcall/core/keys';
import type {
  AgentProbeAnswer,
  AgentReloadAnswer,
  AgentStatusAnswer,
  Environment,
  Examination,
} from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog } from '@rollcall/protocol/adapters/log';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { assertSafeForRoot } from '@rollcall/protocol/adapters/safe-paths';
import { createTlsTransport } from '../adapters/hub/tls-transport.ts';
import { lockDirectory } from '../adapters/state/directory-lock.ts';
import { type DoctorOptions, observeAgent } from '../adapters/status/doctor.ts';
import { askDiagnosis, askLeave, askProbe, askReload, askStatus } from '../adapters/status/status-socket.ts';
import { readInputFile } from '../adapters/system/read-input-file.ts';
import { readMachine } from '../adapters/system/read-machine.ts';
import { resolveDirectory, systemFiles } from '../adapters/system/system-files.ts';
import { evaluateAgent } from '../doctor/evaluate-agent.ts';
import { uncheckedPlatforms } from '../doctor/unchecked-platforms.ts';
import { type ResetHostKey, resetHostKey as resetHostKeyIn } from '../host-keys/reset-host-key.ts';
import { unlessReplaced } from '../startup/copied-state.ts';
import { readGiven, tolerateAbsent } from '../startup/read-given.ts';
import { decideStart, type Given, tokenDigest, withoutSpentPoolToken } from '../startup/start.ts';
import { loadState, prepareDirectory } from '../state/load.ts';

/**
 * Returns the status of the agent that runs on this state directory. Throws `agent_not_running` or `agent_no_answer`.
 */
export async function readAgentStatus(stateDir: string): Promise<AgentStatusAnswer> {
  return askStatus(await resolveDirectory(stateDir));
}

/** Diagnoses a running or stopped agent for `rollcall doctor`, and returns the findings. Changes nothing. */
export async function examineAgent(options: {
  readonly stateDir: string;
  readonly given?: DoctorOptions['given'];
  readonly tokenFiles?: DoctorOptions['tokenFiles'] | undefined;
  readonly issuers?: readonly { readonly secret: string }[] | undefined;
  readonly hub?: readonly string[] | undefined;
  /** The agent's proxy variables, if they differ from those of this process. */
  readonly environment?: Environment | undefined;
}): Promise<Examination> {
  const { stateDir, given = [], tokenFiles = [], issuers = [], hub, environment } = options;
  const clock = createSystemClock();
  const transport = createTlsTransport({ clock, log: createLog('silent'), environment });
  try {
    const hubs = hub === undefined ? {} : { hubs: hub };
    const agent = await observeAgent(
      await resolveDirectory(stateDir),
      { given, tokenFiles, ...hubs },
      { clock, transport },
    );
    const isRunning = agent.running !== null;
    const diagnosis = isRunning ? await askDiagnosis(agent.directory).catch(() => undefined) : undefined;
    const platforms = diagnosis?.platforms ?? uncheckedPlatforms(agent.tokenFiles ?? [], issuers, isRunning);
    const findings = evaluateAgent({ ...agent, platforms });
    return { part: 'agent', place: agent.directory, isRunning, findings, ...(platforms.length > 0 && { platforms }) };
  } finally {
    transport.close();
  }
}

/** Asks the running agent to reload its configuration. Rethrows the agent's error. */
export async function reloadAgent(stateDir: string): Promise<AgentReloadAnswer> {
  return askReload(await resolveDirectory(stateDir));
}

/**
 * Asks the running agent to send test requests to its listener and services, or only to `service`, and returns the
 * results. Rethrows the agent's error.
 */
export async function probeAgent(stateDir: string, service?: string): Promise<AgentProbeAnswer> {
  return askProbe(await resolveDirectory(stateDir), service);
}

/** Generates a new host key for a stopped agent. Throws `state_locked` if the agent is running. */
export async function resetHostKey(stateDir: string): Promise<ResetHostKey> {
  await assertSafeForRoot(stateDir);
  const directory = await resolveDirectory(stateDir);
  const place = { files: systemFiles, directory, uid: process.getuid?.() ?? 0 };
  const lock = await lockDirectory(directory, systemRandom);
  try {
    return await resetHostKeyIn(place, { random: systemRandom, nowMs: createSystemClock().now() });
  } finally {
    await lock.release();
  }
}

/**
 * Prepares `rollcall agent join`: creates the state directory, and throws the error that starting the agent with this
 * join token would throw. Throws `identity_missing` if the host has not joined and has neither a token nor a pool to
 * join. It does not contact the hub, and the agent may be running.
 *
 * Returns the host's id, whether the host has already joined, and whether it has already used this token.
 */
export async function prepareJoin(options: {
  readonly stateDir: string;
  readonly token?: Uint8Array | undefined;
  readonly host?: string | undefined;
  /** For a join with a platform JWT instead of a token: the pool (group of hosts) to join, and the hub-root file. */
  readonly byJwt?: { readonly pool: string; readonly hubRootFile: string } | undefined;
}): Promise<{ readonly host: string; readonly hasJoined: boolean; readonly isTokenUsed: boolean }> {
  const text = options.token && parseTokenFile(options.token);
  const read = await readGiven(options.byJwt ?? {}, readInputFile);
  const given: Given = {
    ...read.given,
    machineName: hostname(),
    ...(text === undefined ? {} : { joining: { token: parseJoinToken(text), digest: tokenDigest(text) } }),
    ...(options.host === undefined ? {} : { host: parseHostId(options.host) }),
  };
  await assertSafeForRoot(options.stateDir);
  const place = {
    files: systemFiles,
    directory: await resolveDirectory(options.stateDir),
    uid: process.getuid?.() ?? 0,
  };
  await prepareDirectory(place);
  const stored = await unlessReplaced(place, (await loadState(place))?.state, given, readMachine);
  // A pool member that is trying to return counts as not joined, so that the agent receives the token in case the hub
  // does not accept its host key.
  const mayNeedToken = text !== undefined && stored?.membership?.away !== undefined;
  const hasJoined = !mayNeedToken && (stored?.assignments.has('master') ?? false);
  tolerateAbsent(read, hasJoined, createLog('silent'));
  if (!hasJoined && text === undefined && given.pool === undefined) {
    const hint = 'Pass a file from `rollcall host join-token`: `rollcall agent join FILE`.';
    throw new RollcallError('identity_missing', { hint });
  }
  const { host, redeemed } = decideStart(stored, given, systemRandom).durable;
  const { joining } = withoutSpentPoolToken(stored, given);
  return {
    host,
    hasJoined,
    isTokenUsed: text !== undefined && (joining === undefined ? !mayNeedToken : redeemed.includes(joining.digest)),
  };
}

/** Asks the running agent to take its host out of the fleet. Rethrows the agent's error. */
export async function leaveFleet(stateDir: string): Promise<{ host: string }> {
  return askLeave(await resolveDirectory(stateDir));
}
