/**
 * `rollcall service connect`: sets up a systemd unit, a Compose service or a file, so that each rotation updates its
 * secret and restarts or reloads its program. This file defines and validates the flags, and makes a plan of the
 * changes for each program.
 *
 * `connect-one.ts` confirms and applies the plan for one program, and `connect-several.ts` does so for several. Without
 * arguments, `connect-found.ts` searches the host for programs that use a secret.
 */

import { resolve } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { planConnection } from '../../connect/connect.ts';
import type { Target } from '../../connect/find/target.ts';
import type { Plan } from '../../connect/plan/plan.ts';
import { withFrontIfChecking } from '../../connect/propose.ts';
import { isFileArgument } from '../../connect/records/unit-names.ts';
import { expandForce, forceOption } from '../../legacy/connect-force.ts';
import { withReader } from '../../questions/file-reader.ts';
import { askForSecondary } from '../../questions/secondary.ts';
import { withSetCommand } from '../../questions/set-command.ts';
import { readSetup, readStatus } from '../../services/local-agent.ts';
import { settingFlags } from '../../services/settings.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, optionKeyOf, type Verb, type VerbOptions, yesOption } from '../../verb.ts';
import { connectFound } from './connect-found.ts';
import { type ConnectOptions, connectOne, mayAsk } from './connect-one.ts';
import { connectSeveral, refuse } from './connect-several.ts';
import { connectGroups } from './flag-groups.ts';
import { runVerb } from './run.ts';

/** The options that are allowed with any number of programs. All others require exactly one program. */
const MULTI_PROGRAM_OPTIONS = ['dryRun', 'yes', 'maxUnavailable', 'startTimeout', 'state', 'config'];

/** The help texts that differ from those of the same flags in `rollcall run`. */
const descriptions: Readonly<Record<string, string>> = {
  secret:
    'secret to manage, as NAME or VARIABLE=NAME (default: each secret of this host that is found in the unit or the files)',
  listen:
    'for an HTTP server that accepts only one token: divert this port to a front, a proxy that accepts both versions of the first secret',
  to: 'start the program through `rollcall run`, and move it to this loopback address; use {port} if two copies can run at the same time',
  hold: 'hold TCP connections to this port during a restart, without checking tokens; callers wait longer than with a load balancer that retries another instance',
  drainTimeout:
    'with --drain, how long that command may run, which is one hour if unset; without --drain, how long to wait for requests to finish and for a program under `rollcall run` to stop (default: 30s)',
  tlsCert: 'for a server without TLS: start it through `rollcall run`, which serves TLS with this certificate',
  tlsKey: 'private key of a server that terminates TLS itself, or private key for --tls-cert',
  name: 'name of the service (default: the name of the unit)',
  restart: 'restart the program when this host switches to a new version (default, unless the unit is a job)',
};
const runFlags = runVerb.options
  .filter((option) => !['template', 'acceptFile', 'file', 'grant', 'install'].includes(optionKeyOf(option)))
  .map((option) => ({ ...option, description: descriptions[optionKeyOf(option)] ?? option.description }));
const unwrapOption: VerbOptions = {
  flags: '--unwrap',
  description: 'connect the unit without `rollcall run`, even if it currently starts through `rollcall run`',
};
const onDemandOption: VerbOptions = {
  flags: '--on-demand',
  description:
    'with --hold, run the front only while Rollcall restarts the unit; a connection that stays open can lose a request',
};
const drainOption: VerbOptions = {
  flags: '--drain <command>',
  description:
    'shell command to run as root before each restart; it must exit once the program’s running jobs have finished',
};
const unitOverrides: readonly VerbOptions[] = [
  {
    flags: '--drop-token-check',
    description:
      'with --unwrap, remove `rollcall run` even though it checks tokens; the program must then check them itself',
  },
  {
    flags: '--discard-container-data',
    description: 'let rotations discard the data that a Compose container stores outside its volumes',
  },
];
const unitFlags = [...runFlags, drainOption, onDemandOption, unwrapOption, ...unitOverrides].filter(
  (option) => !['secret', 'state', 'config'].includes(optionKeyOf(option)),
);
const dropOldKeyOption: VerbOptions = {
  flags: '--drop-old-key',
  description:
    'connect even though the program loses an encryption key; data that was encrypted with that key becomes unreadable',
};
const fileFlags = ['reload_unit', 'reload_pid_file', 'reload_command', 'restart_unit'].flatMap(
  (key) => settingFlags[key] ?? [],
);

const restartUnitFlags = fileFlags.filter((option) => optionKeyOf(option) === 'restartUnit');
const checkFlags: readonly VerbOptions[] = [
  {
    flags: '--check <command>',
    description:
      'shell command that tests each rotation; it must exit 0 only if the server accepts the value in the file $SECRET_FILE',
  },
  {
    flags: '--set-command <command>',
    description:
      'shell command, run as root, that makes the server accept the value in $SECRET_FILE instead of the value in $OLD_SECRET_FILE',
  },
  {
    flags: '--secondary <file-or-variable>',
    description:
      'file or variable from which the server reads a second token that it accepts; if one setting lists all accepted tokens, write list:comma, list:space, list:json or list:lines',
  },
  {
    flags: '--usage-metric <counter>',
    description:
      'with --secondary, the server’s Prometheus counter of requests that use the second token: NAME{LABELS} or URL#NAME{LABELS}',
  },
];

export const connectVerb: Verb = defineVerb<ConnectOptions>({
  usage: 'connect [unit-or-file...]',
  summary: 'Keep a unit, Compose service or file on the current secret',
  details:
    'In each rotation, the agent replaces the secret in the program’s files, and restarts or reloads the program. This command shows its plan first, and rolls back its changes if the program does not keep running. To disconnect the program later, run `rollcall service remove`.\n\nOn a terminal, run the command without arguments: it finds the programs on this host that use a secret, works out which flags each one needs, and offers to connect them. Otherwise, specify a systemd unit, compose:PROJECT/SERVICE, user:USER:UNIT, or the path of a file. If you specify several programs, put each file after the program that reads it.',
  examples: [
    'rollcall service connect',
    'rollcall service connect web worker',
    'rollcall service connect mosquitto /etc/mosquitto/conf.d/bridge.conf',
    'rollcall service connect node-daemon /etc/node.env --listen :8080',
    'rollcall service connect hostd /etc/fleet/token \\',
    `    --check 'hostctl --token-file "$SECRET_FILE" ping' \\`,
    '    --secondary /etc/fleet/token.secondary',
    'rollcall service connect compose:shop/web',
    'rollcall service connect /etc/cron.d/report',
    'rollcall service connect /etc/app/app.conf --reload-unit app.service',
  ],
  options: [
    ...checkFlags,
    ...runFlags,
    drainOption,
    onDemandOption,
    unwrapOption,
    ...fileFlags,
    {
      flags: '--place <name>',
      description: 'setting in a file whose copy of the secret the agent should also update',
      repeats: true,
    },
    {
      flags: '--skip <name>',
      description: 'setting in a file whose copy of the secret the agent must never change',
      repeats: true,
    },
    {
      flags: '--allow-tracked-file',
      description: 'manage a file even though Git tracks it; committing the file would publish the secret',
    },
    {
      flags: '--replace-reload',
      description: 'replace the reload or restart action that is already set for a connected file',
    },
    ...unitOverrides,
    forceOption,
    dropOldKeyOption,
    { flags: '--dry-run', description: 'only show what would change' },
    yesOption,
  ],
  groups: connectGroups,
  run: async (context, args, given) => {
    const targets = readTargets(args);
    const [only] = targets.length === 1 ? targets : [];
    assertFlags(only, given);
    const options = expandForce(given);
    // An empty shell variable in a script must not connect every program on the host.
    if (targets.length === 0 && !options.dryRun && !mayAsk(context, options))
      throw usageError(
        'without a terminal, or with --yes, you must specify the programs to connect',
        'Run `rollcall service connect --dry-run` to print the command for each program.',
      );
    const mayConnectUnit = only === undefined || only.unit !== undefined;
    if (mayConnectUnit && context.io.configFiles.uid !== 0)
      throw usageError('only root can connect a unit', 'Repeat the command with sudo.');
    if (options.check !== undefined && context.io.configFiles.uid !== 0)
      throw usageError('only root can set a check command', 'Repeat the command with sudo.');
    const setup = await readSetup(context, options);
    // This throws before any change if the agent is not running.
    await readStatus(context, setup.stateDir);
    // Only an interactive command without program-specific flags proposes further settings. A script, or a user who has
    // chosen flags, gets exactly what was specified.
    const asksForMissingFlags = mayAsk(context, options) && listSingleProgramFlags(options).length === 0;
    const propose = async (named: Target): Promise<Plan> => {
      const target =
        asksForMissingFlags && context.io.configFiles.uid === 0 ? await withReader(context, setup, named) : named;
      const request = { target, options, runFlags: runVerb.options };
      const plan = await planConnection(context, setup, request).catch(async (error: unknown) => {
        const mayStoreSecret = asksForMissingFlags && isRollcallError(error, 'unit_secret_missing');
        const answered = mayStoreSecret ? await withSetCommand(context, setup, target) : undefined;
        if (answered === undefined) throw error;
        return planConnection(context, setup, { ...request, target: answered });
      });
      return asksForMissingFlags ? withFrontIfChecking(context, plan, askForSecondary) : plan;
    };
    if (only !== undefined) return connectOne(context, await propose(only), options);
    if (targets.length === 0) return connectFound(context, setup, options, runVerb.options);
    const prepared: Plan[] = [];
    for (const target of targets) {
      const one = await propose(target).catch((error: unknown) => {
        if (!isRollcallError(error)) throw error;
        const { name, failure } = refuse(target, error, options);
        throw new RollcallError(failure.code, { program: name, ...failure.details });
      });
      prepared.push(one);
    }
    return connectSeveral(context, prepared, [], options);
  },
});

/**
 * Groups the arguments into programs with their files. With at most one program, all files belong to it, in any order.
 * With several, each file belongs to the program before it, and a leading file is a usage error.
 */
function readTargets(args: readonly string[]): Target[] {
  const starts = args.flatMap((text, at) => (isFileArgument(text) ? [] : at));
  const pathsIn = (words: readonly string[]): string[] => [
    ...new Set(words.filter(isFileArgument).map((text) => resolve(text))),
  ];
  if (starts.length < 2) return args.length === 0 ? [] : [{ unit: args[starts[0] ?? -1], paths: pathsIn(args) }];
  if (starts[0] !== 0) throw usageError('with several programs, each file must follow its program');
  return starts.map((at, next) => ({ unit: args[at], paths: pathsIn(args.slice(at, starts[next + 1])) }));
}

/** Returns the given flags that apply only to a single program. */
function listSingleProgramFlags(options: ConnectOptions): VerbOptions[] {
  return connectVerb.options.filter(
    (one) => optionKeyOf(one) in options && !MULTI_PROGRAM_OPTIONS.includes(optionKeyOf(one)),
  );
}

/**
 * Throws a usage error for an empty command, for flags that conflict or lack a required flag, and for flags that do not
 * apply to the target. `only` is `undefined` unless the arguments specify exactly one target.
 */
function assertFlags(only: Target | undefined, options: ConnectOptions): void {
  if (options.check?.trim() === '') throw usageError('--check needs a command');
  if (options.setCommand?.trim() === '') throw usageError('--set-command needs a command');
  if (options.check === undefined && options.setCommand !== undefined)
    throw usageError(
      '--set-command requires --check',
      'Add a command that exits with 0 only if the server accepts the value in "$SECRET_FILE".',
    );
  if (options.setCommand !== undefined && (options.secondary ?? options.listen) !== undefined)
    throw usageError(
      `with ${options.listen ? '--listen' : '--secondary'}, the server accepts both versions, so it does not need --set-command`,
      'Leave out one of the two flags.',
    );
  if (options.dropTokenCheck && !options.unwrap) throw usageError('--drop-token-check requires --unwrap');
  if (options.drain?.trim() === '') throw usageError('--drain needs a command');
  if (options.check === undefined && (options.secondary ?? options.usageMetric) !== undefined)
    throw usageError(
      `${options.secondary === undefined ? '--usage-metric' : '--secondary'} requires --check`,
      'Add a command that exits with 0 only if the server accepts the token in "$SECRET_FILE".',
    );
  const [refused, reason] =
    only === undefined
      ? [listSingleProgramFlags(options), 'requires the name of exactly one program']
      : only.unit === undefined
        ? [unitFlags, 'requires a unit']
        : [
            options.check === undefined ? fileFlags : restartUnitFlags,
            'applies only when you connect files without a unit',
          ];
  const stray = refused.find((option) => optionKeyOf(option) in options);
  if (stray !== undefined) throw usageError(`${stray.flags.split(' ')[0]} ${reason}`);
}
