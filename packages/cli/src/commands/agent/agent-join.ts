/**
 * `rollcall agent join`: registers this machine with the hub, and leaves its agent running. The host proves its
 * identity with a join token, which the hub issues for one registration, or with a platform JWT that admits it to a
 * pool of hosts.
 *
 * The command writes a configuration file if there is none, leaves the join token in the state directory for the agent,
 * starts or restarts the agent, and waits until a heartbeat succeeds. The agent performs the join itself. The command
 * is safe to repeat: a host that has already joined keeps its credentials, unless `--rejoin` is given.
 */
import { dirname, resolve } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Clock } from '@rollcall/core/ports';
import { printable } from '@rollcall/core/wording';
import {
  type AgentConfig,
  type AgentStatusAnswer,
  agentConfigTable,
  jwtConfigTable,
  readAgentConfig,
  shellWord,
} from '@rollcall/protocol';
import {
  agentConfigFileOf,
  DEFAULT_AGENT_CONFIG,
  DEFAULT_STATE_DIR,
  namedStateDir,
  type StateOptions,
  stateOption,
} from '../../config/agent-state.ts';
import { readConfigSource, readSettings, type SettingOptions, settingOptions } from '../../config/config-source.ts';
import { readSecretFile } from '../../input/input-file.ts';
import { durationOption } from '../../input/time-option.ts';
import { loadAgent } from '../../optional-package.ts';
import { formatFields } from '../../output/page.ts';
import type { AgentPackage } from '../../ports.ts';
import { type Daemon, findDaemon, type StartedAs, startedFields } from '../../setup/daemon.ts';
import { assertRoot, hasOwnConfig, renderConfig } from '../../setup/own-config.ts';
import { removePendingJoin, writePendingJoin } from '../../setup/pending-join.ts';
import { saveProxyEnvironment } from '../../setup/proxy-environment.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

/**
 * How long the hub must be unreachable before the command says so. An agent that has just started also reports the hub
 * as unreachable.
 */
const WAIT_NOTICE_DELAY_MS = 3_000;

const DEFAULT_TIMEOUT = '60s';

/** The settings that a join with a JWT writes into a new configuration. */
const poolSettings = { ...jwtConfigTable, hubRootFile: agentConfigTable.hubRootFile, hub: agentConfigTable.hub };

interface JoinOptions extends StateOptions, SettingOptions {
  readonly host?: string;
  readonly rejoin?: boolean;
  readonly timeout?: string;
}

/** The paths and settings for the join, combined from flags, the environment and any existing configuration. */
interface JoinSetup {
  /** The path of the configuration file. */
  readonly config: string;
  readonly hasConfig: boolean;
  readonly stateDir: string;
  readonly host: string | undefined;
  /** Set if the host joins a pool with a JWT. */
  readonly byJwt: { readonly pool: string; readonly hubRootFile: string } | undefined;
  /** The content of a new configuration. */
  readonly text: string;
}

export const joinVerb: Verb = defineVerb<JoinOptions>({
  usage: 'join [file]',
  summary: 'Join this host to the hub, and start its agent',
  details:
    'Reads a join token from the file or from standard input. With --pool, it uses a JWT instead. It writes a configuration file if none exists, starts the agent, and waits until the host is online. The agent runs as the package’s systemd unit if possible, and otherwise as a background process. If the host has already joined, the command needs no token, and only starts the agent if it is stopped.',
  examples: [
    'rollcall agent join ./join-token',
    'ssh root@web-1 rollcall agent join < ./join-token',
    'rollcall agent join ./join-token --host web-1 --state ./web-1',
    'rollcall agent join --pool web --jwt-from aws --hub-root-file hub-root.json',
  ],
  options: [
    { flags: '--host <id>', description: 'name of this host (default: the hostname)' },
    stateOption,
    {
      flags: '--config <file>',
      description: `configuration file (default: ${DEFAULT_AGENT_CONFIG}, or DIR.yaml with --state)`,
    },
    ...settingOptions(jwtConfigTable).filter(({ flags }) => !flags.startsWith('--config')),
    { flags: '--rejoin', description: 'replace this host’s credentials, with a token from `host rejoin`' },
    { flags: '--timeout <duration>', description: `how long to wait (default: ${DEFAULT_TIMEOUT})` },
  ],
  run: async (context, [file], options) => {
    const { io } = context;
    const timeoutMs = durationOption('--timeout', options.timeout ?? DEFAULT_TIMEOUT);
    const agent = await loadAgent(io);
    const setup = await resolveSetup(context, options);
    const { config, stateDir, byJwt } = setup;
    const token = await readToken(context, file, options, setup);
    await io.configFiles.makeDirectory(dirname(stateDir));
    const check = () => agent.prepareJoin({ stateDir, token, host: setup.host, byJwt });
    const { host: claimed, hasJoined, isTokenUsed } = await check();
    // A token is used only if it is new to this host, and the host has not joined yet or `--rejoin` is given.
    const joins = token === undefined ? !hasJoined : !isTokenUsed && (!hasJoined || options.rejoin === true);
    if (!setup.hasConfig) await io.configFiles.put({ path: config, text: setup.text });
    const isStandard = config === DEFAULT_AGENT_CONFIG && stateDir === DEFAULT_STATE_DIR;
    if (isStandard && joins) await saveProxyEnvironment(io);
    const daemon = await findDaemon(io, 'agent', {
      dir: stateDir,
      flags: ['--config', config, '--state', stateDir],
      isStandard,
    });
    const notice = createHubWaitNotice(io.clock, context.progress);
    const read = async () => {
      const status = await statusIfRunning(agent, stateDir);
      notice(status);
      return status;
    };
    let started: StartedAs | undefined;
    try {
      if (joins) {
        // An agent reads a join token only at startup, so a running agent must be restarted.
        if (token !== undefined) await writePendingJoin(io, stateDir, token, claimed);
        await daemon.stop();
      }
      if ((await read()) === undefined) started = await daemon.start();
      else if (joins) throw new RollcallError('state_locked', { hint: 'Stop that agent, then repeat this command.' });
      const isStillJoining = async () => joins && !(await check())[token === undefined ? 'hasJoined' : 'isTokenUsed'];
      await waitUntilOnline(daemon, read, isStillJoining, timeoutMs);
    } catch (error) {
      if (!hasJoined && isRollcallError(error, 'join_refused')) await daemon.stop();
      throw error;
    } finally {
      await removePendingJoin(io, stateDir);
    }
    // With a JWT, the hub has chosen the id.
    const { host } = await check();
    const changed = started !== undefined || !setup.hasConfig;
    const stateFlag = stateDir === DEFAULT_STATE_DIR ? '' : ` --state ${shellWord(options.state ?? stateDir)}`;
    const isIgnored = token !== undefined && !isTokenUsed && !joins;
    return {
      json: { host, changed, joined: joins, config, state: stateDir, ...started },
      text: [
        context.view.style.bold(`${printable(host)} ${joins ? 'joined' : 'had already joined'}, and is online.`),
        ...formatFields([['settings', config], ...startedFields(started)], context.view),
        ...(isIgnored ? ['The token was not used. To replace this host’s credentials, add --rejoin.'] : []),
        ...(hasJoined
          ? []
          : ['Next:', '  rollcall secret scan  # on the hub', `  rollcall service connect${stateFlag}`]),
      ],
    };
  },
});

/**
 * Determines the configuration file, the state directory and the way to join. An existing configuration is never
 * changed, so this throws `config_invalid` if a flag contradicts it. The default configuration file requires root.
 */
async function resolveSetup(context: Context, options: JoinOptions): Promise<JoinSetup> {
  const { io } = context;
  const config = agentConfigFileOf(io, options);
  if (config === DEFAULT_AGENT_CONFIG) assertRoot(io, '--state');
  const hasConfig =
    options.config === undefined
      ? await hasOwnConfig(io, config)
      : (await io.files.stat(config).catch(() => undefined)) !== undefined;
  const settings = readAgentConfig(await readConfigSource(context, hasConfig ? config : undefined), {});
  const stateDir = resolve(namedStateDir(io, options) ?? settings.stateDir ?? DEFAULT_STATE_DIR);
  const host = options.host ?? (io.env['ROLLCALL_HOST'] || settings.host);
  const flagged = await readPoolFlags(context, options);
  const given = Object.entries(poolSettings).flatMap(([name, { key }]) => {
    const [value, stored] = [flagged, settings].map((each) => JSON.stringify(each[name as keyof typeof poolSettings]));
    return value === undefined ? [] : [{ key, value, isStored: value === stored }];
  });
  const problems = [
    ...given.flatMap(({ key, value, isStored }) =>
      hasConfig && !isStored ? `${config}: ${key}: differs from the flag; set it to ${value}` : [],
    ),
    ...(resolve(settings.stateDir ?? stateDir) === stateDir ? [] : [`${config}: state: differs from --state`]),
    ...((settings.host ?? host)?.toLowerCase() === host?.toLowerCase() ? [] : [`${config}: host: differs from --host`]),
  ];
  if (problems.length > 0) throw new RollcallError('config_invalid', { problems });
  const { pool, hubRootFile } = { ...settings, ...flagged };
  const byJwt = pool === undefined || hubRootFile === undefined ? undefined : { pool, hubRootFile };
  const text = renderConfig({ state: stateDir }) + given.map(({ key, value }) => `${key}: ${value}\n`).join('');
  return { config, hasConfig, stateDir, host, byJwt, text };
}

/**
 * Returns the settings for a JWT join that were given as flags. Paths are made absolute, because the agent runs in
 * another directory.
 */
async function readPoolFlags(context: Context, { config: _config, ...options }: JoinOptions): Promise<AgentConfig> {
  if (Object.keys(jwtConfigTable).every((name) => options[name] === undefined)) return {};
  const read = await readSettings(context, options, (source, _env, flags) => readAgentConfig(source, {}, flags));
  const { jwtFile, hubRootFile } = read;
  return {
    ...read,
    ...(jwtFile === undefined ? {} : { jwtFile: resolve(jwtFile) }),
    ...(hubRootFile === undefined ? {} : { hubRootFile: resolve(hubRootFile) }),
  };
}

/**
 * Reads the join token from `file`, or else from standard input unless that is a terminal. Returns `undefined` if there
 * is no token. A JWT join reads standard input only with `--rejoin`. Throws a usage error for `--rejoin` without a
 * token.
 */
async function readToken(
  context: Context,
  file: string | undefined,
  { rejoin = false }: JoinOptions,
  { byJwt }: JoinSetup,
): Promise<Uint8Array | undefined> {
  if (file !== undefined) return readSecretFile(context, file);
  if (byJwt !== undefined && !rejoin) return undefined;
  const bytes = context.io.stdin.isTerminal ? new Uint8Array() : await readSecretFile(context, '-');
  if (bytes.length > 0) return bytes;
  if (rejoin) throw usageError('--rejoin needs a join token');
  return undefined;
}

async function statusIfRunning(agent: AgentPackage, stateDir: string): Promise<AgentStatusAnswer | undefined> {
  try {
    return await agent.readAgentStatus(stateDir);
  } catch (error) {
    if (isRollcallError(error, 'agent_not_running')) return undefined;
    throw error;
  }
}

/**
 * Waits until the join is complete and the agent's heartbeats succeed. Throws `join_refused` or `jwt_refused` as soon
 * as the hub refuses the join, and `host_not_online` after `timeoutMs`.
 */
async function waitUntilOnline(
  daemon: Daemon,
  read: () => Promise<AgentStatusAnswer | undefined>,
  isStillJoining: () => Promise<boolean>,
  timeoutMs: number,
): Promise<void> {
  let problems: AgentStatusAnswer['problems'] = [];
  const isOnline = async (): Promise<boolean> => {
    // Checked first, because a host that rejoins also sends heartbeats with its former credentials.
    const isJoining = await isStillJoining();
    const status = await read();
    if (status === undefined) return false;
    problems = status.problems;
    for (const { code } of isJoining ? problems : []) {
      if (code === 'join_refused' || code === 'jwt_refused') throw new RollcallError(code);
    }
    // The agent counts failed heartbeats by their code, and lists the last failure as a problem until one succeeds.
    const isFailing = !status.hubReachable || problems.some(({ code }) => Object.hasOwn(status.heartbeats, code));
    return !isJoining && !isFailing && status.lastAnswerAt !== null;
  };
  if (await daemon.waitUntil(isOnline, timeoutMs)) return;
  throw new RollcallError('host_not_online', {
    problems: problems.map(({ code, hint }) => `${code}: ${hint}`),
    log: daemon.log,
  });
}

/**
 * Returns a function that prints a notice, at most once, when the hub has been unreachable for three seconds. Call that
 * function with each status of the agent, or with `undefined` while the agent is not running.
 */
export function createHubWaitNotice(
  clock: Pick<Clock, 'monotonic'>,
  say: (line: string) => void,
): (status: { readonly hubReachable: boolean } | undefined) => void {
  let sinceMs: number | undefined;
  let wasShown = false;
  return (status) => {
    sinceMs = status?.hubReachable === false ? (sinceMs ?? clock.monotonic()) : undefined;
    if (wasShown || sinceMs === undefined || clock.monotonic() - sinceMs < WAIT_NOTICE_DELAY_MS) return;
    wasShown = true;
    say('Waiting for the hub. If it is stopped, run `rollcall hub start` on its machine.');
  };
}
