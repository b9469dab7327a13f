/**
 * Finds the "token file" (the directory to which the agent writes a secret's current versions) from which
 * `rollcall run` reads one secret. If none exists and the command runs as the agent's user, it registers one with the
 * agent and waits. Only that first run needs a running agent. Other users need a "grant", which is a token file that
 * they may read.
 */
import { dirname } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import type { RunSecret, UsableRunFile } from '@rollcall/run/internal/launch';
import { dropInDirectoryOf } from '../config/agent-config.ts';
import { agentConfigFileOf, DEFAULT_AGENT_CONFIG, stateDirOf } from '../config/agent-state.ts';
import { type AgentSetup, choiceFlags, findStateDir, readSetup, tokenFilesOf } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { isAccount, type RunOptions, type WantedSecret } from './read-options.ts';
import { isRegistered, register, tokenFileNameOf } from './register.ts';

type ListRunFiles = (directory: string) => readonly UsableRunFile[];

/** How long to wait for the token file to appear, for example because the agent starts later. */
const FILE_WAIT_MS = 30_000;
/** How long to wait for the hub to report the secret's variable name, before using the default name. */
export const VARIABLE_WAIT_MS = 10_000;

/**
 * Returns the paths and variable name of the secret. For a file in a mounted Kubernetes Secret, returns immediately.
 * Throws `run_secret_withdrawn` if the agent has withdrawn the token file, `run_not_granted` if this user can neither
 * read nor register one, and `run_secret_missing` if none appears in time. Also throws the errors of `register`, and
 * the error of an agent configuration that does not load if there is no token file to use.
 */
export async function findSecret(
  context: Context,
  options: RunOptions,
  wanted: WantedSecret,
  listRunFiles: ListRunFiles,
): Promise<RunSecret> {
  const { secret, variable, acceptPath } = wanted;
  if (acceptPath === undefined) return findTokenFile(context, options, wanted, listRunFiles);
  return { secret, path: secret, agentPath: secret, variable, acceptPath };
}

async function findTokenFile(
  context: Context,
  options: RunOptions,
  wanted: WantedSecret,
  listRunFiles: ListRunFiles,
): Promise<RunSecret> {
  const { clock } = context.io;
  const { secret, service } = wanted;
  const name = tokenFileNameOf(wanted);
  const { setup, failure } = await readOwnSetup(context, options);
  const explainMissing = async (): Promise<RollcallError> => failure ?? notGranted(context, options, wanted);
  const homes = setup ? [setup.home] : homesOf(agentConfigFileOf(context.io, options));
  const list = (): UsableRunFile[] =>
    homes.flatMap((home) => listRunFiles(`${home}/tokens`)).filter((file) => file.secret === secret);
  const isOwn = (file: UsableRunFile): boolean => file.name === name && file.hasProxy === (service !== undefined);
  const isReady =
    setup === undefined || (isRegistered(setup, wanted) && list().some((file) => isOwn(file) && !file.isWithdrawn));
  const isBeingWritten = !isReady && (await register(context, setup, wanted));
  const configured = setup && tokenFilesOf(setup).map((file) => file.name);
  // A program that only sends the secret can use any of its token files, even while the agent cannot write a new one.
  const mayBorrow = (file: UsableRunFile): boolean =>
    !service && !isBeingWritten && configured?.includes(file.name) !== false;

  for (const startMs = clock.monotonic(); ; await clock.sleep(100)) {
    const waitedMs = clock.monotonic() - startMs;
    const all = list();
    const files = all.filter((one) => !one.isWithdrawn).sort((a, b) => Number(a.hasProxy) - Number(b.hasProxy));
    const file = files.find(isOwn) ?? files.find(mayBorrow);
    if (file === undefined) {
      if (!isBeingWritten && all.length > files.length) throw new RollcallError('run_secret_withdrawn', { secret });
      if (setup === undefined) throw await explainMissing();
      if (waitedMs >= FILE_WAIT_MS) throw new RollcallError('run_secret_missing', { secret });
      continue;
    }
    const variable = [wanted, file, ...files].map((one) => one.variable).find((one) => one !== undefined);
    if (variable === undefined && waitedMs < VARIABLE_WAIT_MS) continue;
    if (variable === undefined)
      context.progress(
        `note: the hub has not reported a variable name for ${secret}, so the default name is used; to choose one, use --secret VARIABLE=${secret}`,
      );
    return {
      secret,
      path: file.path,
      agentPath: file.agentPath,
      variable: variable ?? undefined,
      pinned: wanted.pinned,
    };
  }
}

/**
 * Reads the agent's configuration if this process runs as the agent's user. Returns no `setup` for another user, or in
 * a container that has only the token files. If the configuration does not load, prints a warning and returns the
 * `failure`.
 */
async function readOwnSetup(
  context: Context,
  options: RunOptions,
): Promise<{ readonly setup?: AgentSetup; readonly failure?: RollcallError }> {
  const { io } = context;
  const stateDir = await findStateDir(context, options).catch(() => stateDirOf(io, options));
  const state = await io.files.stat(stateDir).catch(() => undefined);
  if (state?.uid !== io.configFiles.uid) return {};
  try {
    const setup = await readSetup(context, options);
    tokenFilesOf(setup);
    return { setup };
  } catch (failure) {
    if (!isRollcallError(failure)) throw failure;
    context.progress(
      `warning: the agent's configuration does not load; for the cause, run \`rollcall agent reload${choiceFlags(options)}\``,
    );
    return { failure };
  }
}

/** Builds the `run_not_granted` error, whose hint contains the command that grants this user access. */
async function notGranted(
  { io }: Context,
  options: RunOptions,
  { secret, service }: WantedSecret,
): Promise<RollcallError> {
  const dynamicUser = await findDynamicUser({ io });
  const flags = Object.entries({
    secret,
    ...(service && { listen: options.listen?.at(-1), name: options.name, 'tls-identity': service.identity }),
    grant: dynamicUser ?? (isAccount(io.user) ? io.user : String(io.configFiles.uid)),
  }).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag} ${shellWord(value)}`));
  const command = `\`rollcall run ${flags.join(' ')}${choiceFlags(options)}\``;
  // systemd prefers an existing user with the DynamicUser's name, and no other unit can then be given its id.
  const first = dynamicUser
    ? `Stop the unit, and give its DynamicUser a permanent id: \`useradd --system --user-group ${shellWord(dynamicUser)}\`. Then run`
    : 'Run';
  const hint =
    io.configFiles.uid === 0
      ? `Run \`rollcall agent join\` first, or pass the agent’s state directory with --state DIR. For a container, run ${command} on the container’s host, and mount the token files.`
      : `${first} this once as root: ${command}.`;
  return new RollcallError('run_not_granted', { secret, hint });
}

/**
 * Returns the name of this process's user if it is a systemd DynamicUser, and otherwise `undefined`. Without
 * nss-systemd, only the `USER` variable contains that name.
 */
async function findDynamicUser({ io }: Pick<Context, 'io'>): Promise<string | undefined> {
  const lock = await io.files.stat(`/run/systemd/dynamic-uid/${io.configFiles.uid}`).catch(() => undefined);
  return lock && [io.user, io.env['USER'] ?? ''].find(isAccount);
}

/**
 * Returns the directories that may contain the agent's `tokens` directory. With the default configuration file, an
 * agent that runs as root uses the first of the two.
 */
function homesOf(config: string): string[] {
  return [...(config === DEFAULT_AGENT_CONFIG ? [dirname(config)] : []), dropInDirectoryOf(config)];
}
