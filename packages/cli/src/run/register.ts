/**
 * Registers the "token file" that `rollcall run` needs, which is the directory to which the agent writes a secret. It
 * does so by writing a drop-in file for the agent's configuration and reloading the agent. Only the agent's own user
 * can do that. A `grant` makes the token file readable for another user or group.
 */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { generatedText } from '@rollcall/protocol';
import { loadAgent } from '../optional-package.ts';
import { type AgentSetup, findDropIn, isAgentUnavailable, tokenFilesOf } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import type { Grant, WantedSecret } from './read-options.ts';

/** Appended to a service's name to form the name of the token file with its TLS certificate. */
export const TLS_SUFFIX = '-tls';
const NAME_CHARACTERS = 56;
const SECRET_WAIT_MS = 3_000;

/**
 * Returns the token file's name: the service's name for a program behind `--listen`, and otherwise a name derived from
 * the secret and the grant. All programs of one user that only send a secret thus share one token file. A name that had
 * to be altered or shortened ends in a hash, so that it stays unique.
 */
export function tokenFileNameOf({ secret, service }: WantedSecret, { owner, group }: Grant = {}): string {
  if (service !== undefined) return service.name;
  const name = `run-${secret}${owner === undefined ? '' : `--${owner}`}${group === undefined ? '' : `--group-${group}`}`;
  const plain = name.replaceAll(/[^a-z0-9-]/g, '-').slice(0, NAME_CHARACTERS);
  return plain === name ? name : `${plain}-${hash('sha256', name).slice(0, 6)}`;
}

/**
 * Returns whether the agent's configuration already has the wanted token file, including its TLS identity. Throws
 * `usage` if the name belongs to another secret, user or program, whose token file must not be changed.
 */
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

/**
 * Writes the drop-in if needed, reloads the agent, and waits for it to write a new token file. Resolves to `false` if
 * the agent is stopped or does not respond. A stopped agent reads the drop-in at its next start.
 * Throws `usage` or `service_configured_elsewhere` if the name is in use, and `run_secret_missing` if the host lacks
 * the secret. If the agent rejects the drop-in, restores the previous state and throws that error.
 */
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
  // This call throws if the configuration would be invalid with the new drop-in.
  tokenFilesOf({ ...setup, dropIns: [...others, { file, text }] });
  await io.configFiles.makeDirectory(`${setup.home}/tokens`);
  await io.configFiles.put({ path: file, text });
  if (!isRunning) return false;
  try {
    await agent.reloadAgent(setup.stateDir);
    await awaitWritten({ io }, setup, name, file);
    return true;
  } catch (error) {
    // Keep the drop-in: an agent that is only slow may have loaded it, and a parallel run may rely on it.
    if (isAgentUnavailable(error)) return false;
    await (existing === undefined
      ? io.configFiles.remove(file)
      : io.configFiles.put({ path: file, text: existing.text }));
    await agent.reloadAgent(setup.stateDir).catch(() => undefined);
    throw error;
  }
}

/**
 * Checks that the agent has received the secret, so that a misspelled name leaves no files behind. Resolves to `true`
 * if it has, and to `false` if the agent is stopped or does not respond. Throws `run_secret_missing` if the secret does
 * not arrive within `SECRET_WAIT_MS`.
 */
export async function assertAssigned(
  { io }: Pick<Context, 'io'>,
  { stateDir }: AgentSetup,
  secret: string,
): Promise<boolean> {
  const agent = await loadAgent(io);
  // Right after a join or an import, the hub may not have delivered the secret yet.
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

/**
 * Waits up to 10 seconds for the agent to write the token files or report a problem. A timeout is not an error. Throws
 * only for problems that waiting cannot fix: `drop_in_ignored`, `token_file_owner_unknown` and `identity_not_assigned`.
 */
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
