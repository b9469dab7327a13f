/** Adds the token file that `rollcall run` needs to the agent's configuration. Only the agent's own user can do that. */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { generatedText } from '@rollcall/protocol';
import { loadAgent } from '../optional-package.ts';
import { type AgentSetup, findDropIn, isAgentUnavailable, tokenFilesOf } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import type { Grant, WantedSecret } from './read-options.ts';

export const TLS_SUFFIX = '-tls';
const NAME_CHARACTERS = 56;
const SECRET_WAIT_MS = 3_000;

/** All programs of one user that only send a secret share one token file. */
export function tokenFileNameOf({ secret, service }: WantedSecret, { owner, group }: Grant = {}): string {
  if (service !== undefined) return service.name;
  const name = `run-${secret}${owner === undefined ? '' : `--${owner}`}${group === undefined ? '' : `--group-${group}`}`;
  const plain = name.replaceAll(/[^a-z0-9-]/g, '-').slice(0, NAME_CHARACTERS);
  return plain === name ? name : `${plain}-${hash('sha256', name).slice(0, 6)}`;
}

/** Throws if the name belongs to another program, whose token file must stay as it is. */
export function isRegistered(setup: AgentSetup, wanted: WantedSecret, grant?: Grant): boolean {
  const name = tokenFileNameOf(wanted, grant);
  const [own, tls] = [name, name + TLS_SUFFIX].map((one) => tokenFilesOf(setup).find((file) => file.name === one));
  if (own === undefined) return false;
  const isForeign = grant === undefined && own.owner !== undefined;
  if (isForeign || own.secret !== wanted.secret || own.run !== (wanted.service ? 'proxy' : 'environment')) {
    const rename = wanted.service ? 'Choose another name with --name, or remove' : 'Remove';
    throw usageError(
      `the service ${name} already exists for another secret, user or program`,
      `${rename} it: ${citeCommand('service remove', name)}.`,
    );
  }
  const identity = wanted.service?.identity;
  return identity === undefined || tls?.secret === identity.replace(/^\/?/, '/');
}

/** Resolves to whether the agent is running. A stopped agent reads the file at its next start. */
export async function register(
  { io }: Context,
  setup: AgentSetup,
  wanted: WantedSecret,
  grant?: Grant,
): Promise<boolean> {
  const name = tokenFileNameOf(wanted, grant);
  const isKept = isRegistered(setup, wanted, grant) && grant === undefined;
  const agent = await loadAgent(io);
  const isRunning = await assertAssigned({ io }, setup, wanted.secret);
  if (isKept) {
    // An earlier run may have been interrupted before the reload.
    if (isRunning) await agent.reloadAgent(setup.stateDir);
    return isRunning;
  }
  const { file, existing, others } = findDropIn(setup, name);
  const text = formatDropIn(setup, name, wanted, grant);
  tokenFilesOf({ ...setup, dropIns: [...others, { file, text }] });
  await io.configFiles.makeDirectory(`${setup.home}/tokens`);
  await io.configFiles.put({ path: file, text });
  if (!isRunning) return false;
  try {
    await agent.reloadAgent(setup.stateDir);
    await awaitWritten({ io }, setup, name, file);
    return true;
  } catch (error) {
    // An agent that is only slow may have loaded the file, and a parallel run may rely on it.
    if (isAgentUnavailable(error)) return false;
    await (existing === undefined
      ? io.configFiles.remove(file)
      : io.configFiles.put({ path: file, text: existing.text }));
    await agent.reloadAgent(setup.stateDir).catch(() => undefined);
    throw error;
  }
}

/** A misspelled secret must leave nothing behind. Resolves to whether the agent is running. */
export async function assertAssigned(
  { io }: Pick<Context, 'io'>,
  { stateDir }: AgentSetup,
  secret: string,
): Promise<boolean> {
  const agent = await loadAgent(io);
  // The delivery may be on its way, right after a join or an import.
  for (const untilMs = io.clock.monotonic() + SECRET_WAIT_MS; ; await io.clock.sleep(100)) {
    const status = await agent.readAgentStatus(stateDir).catch((error: unknown) => {
      if (!isAgentUnavailable(error)) throw error;
    });
    if (!status) return false;
    if (status.tokens?.some((one) => one.secret === secret && one.accepts.length > 0)) return true;
    const hint = `Check the name, or run this on the hub: ${citeCommand('secret assign', secret, status.host)}.`;
    if (io.clock.monotonic() >= untilMs)
      throw new RollcallError('run_secret_missing', { secret, ...(status.hubReachable && { hint }) });
  }
}

/** Throws what no waiting can fix. */
async function awaitWritten(
  { io }: Pick<Context, 'io'>,
  { stateDir }: AgentSetup,
  name: string,
  file: string,
): Promise<void> {
  const agent = await loadAgent(io);
  for (const untilMs = io.clock.monotonic() + 10_000; io.clock.monotonic() < untilMs; await io.clock.sleep(50)) {
    const { tokenFiles = [] } = await agent.readAgentStatus(stateDir);
    const own = tokenFiles.filter((one) => one.name === name || one.name === name + TLS_SUFFIX);
    if (own.length === 0) throw new RollcallError('drop_in_ignored', { file });
    for (const { problem } of own)
      if (problem === 'token_file_owner_unknown' || problem === 'identity_not_assigned')
        throw new RollcallError(problem);
    if (own.every(({ state, problem }) => state === 'reloaded' || problem !== null)) return;
  }
}

function formatDropIn(
  { home, isPackaged }: AgentSetup,
  name: string,
  { secret, service }: WantedSecret,
  grant: Grant | undefined,
): string {
  const entry = (own: string, settings: object): string[] =>
    Object.entries({ name: own, path: `${home}/tokens/${own}`, ...settings, ...grant }).map(
      ([key, value], at) => `  ${at === 0 ? '-' : ' '} ${key}: ${JSON.stringify(value)}`,
    );
  const kind =
    service === undefined
      ? { run: 'environment' }
      : { run: 'proxy', ...(!isPackaged && { socket: `${home}/${name}.sock` }) };
  return generatedText(
    'token_files:',
    entry(name, { secret, ...kind }),
    service?.identity === undefined ? [] : entry(name + TLS_SUFFIX, { identity: service.identity }),
  );
}
