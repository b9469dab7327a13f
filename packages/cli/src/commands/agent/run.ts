/**
 * `rollcall run`: starts an unmodified program with the current version of its secrets. This file defines the flags,
 * validates them, finds the token files in which the local agent provides each secret, and passes a `RunPlan` to
 * `@rollcall/run`, which takes over the process.
 *
 * Two flags start no program: `--grant` allows another Unix user or group to use `rollcall run` with the secrets, and
 * `--install` copies the executable for use in another container image.
 */

import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import type { RunPlan, RunSecret } from '@rollcall/run/internal/launch';
import { stateOption } from '../../config/agent-state.ts';
import { describeFailure, formatFailure } from '../../failure.ts';
import { findSecret } from '../../run/find-secret.ts';
import {
  DEFAULTS,
  type Grant,
  type RunOptions,
  readGrant,
  readKeyCommands,
  readSecrets,
  readService,
  readTemplatePath,
  readTimeout,
} from '../../run/read-options.ts';
import { readHold, readProxy } from '../../run/read-ports.ts';
import { register, TLS_SUFFIX, tokenFileNameOf } from '../../run/register.ts';
import { choiceFlags, readSetup } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Result, type Verb } from '../../verb.ts';
import { runGroups } from './flag-groups.ts';

export const runVerb: Verb = defineVerb<RunOptions & { readonly file?: readonly string[] }>({
  usage: 'run [program...]',
  summary: 'Start a program with current credentials',
  details:
    'By default, the program is treated as a job: it keeps the version that it started with, and a rotation waits until it exits. With --restart, --listen or --hold, it is treated as a daemon: Rollcall restarts it with the new version when the hub grants it a restart slot. With --listen or --hold, Rollcall also holds incoming requests during the restart.\n\nIf you put {port} in the program’s arguments instead of passing --to, the new process starts before the old one stops. {rollcall:VARIABLE} in an argument is replaced with the secret of that variable. Repeat a flag to specify several ports, or several locations of the token in a request. The command exits with the program’s exit status.',
  examples: [
    'rollcall run --secret fleet-token -- ./nightly-report',
    'rollcall run --secret API_KEY=billing --secret app-db --restart -- ./worker',
    'rollcall run --secret fleet-token --listen :8080 --to 127.0.0.1:8081 \\',
    '    -- ./node-daemon',
    'rollcall run --secret app-db --name web --hold :8000 \\',
    '    -- gunicorn -b 127.0.0.1:{port} site.wsgi',
    'rollcall run --secret fleet-token --grant www-data',
  ],
  options: [
    {
      flags: '--secret <name...>',
      description:
        'secret to pass, as NAME or VARIABLE=NAME; a job can append @VERSION; VARIABLE defaults to the variable that the secret was imported from, or else NODE_TOKEN',
    },
    {
      flags: '--template <file>',
      description:
        'template to render with the first secret; the path of the result replaces {template} in the arguments',
    },
    {
      flags: '--file <file>',
      description: 'managed file that the program reads; it is updated when the program restarts',
      repeats: true,
    },
    { flags: '--restart', description: 'restart the program when this host switches to a new version' },
    {
      flags: '--listen <address>',
      description:
        'like --restart, but also accept HTTP requests at this address, and check their token against the first secret',
      repeats: true,
    },
    {
      flags: '--hold <address>',
      description: 'like --listen, but accept any TCP connection, and do not check tokens',
      repeats: true,
    },
    {
      flags: '--to <address>',
      description: 'loopback address or unix:PATH at which the program listens',
      repeats: true,
    },
    {
      flags: '--accept-file <file>',
      description: 'file in a mounted Secret that lists the accepted tokens; use with --secret VARIABLE=/FILE',
    },
    {
      flags: '--name <name>',
      description: 'name of the service; a service without a port is named after the program (default: port-PORT)',
    },
    {
      flags: '--max-unavailable <count>',
      description: 'how many instances of the service may restart at the same time: N or P% (default: 1)',
    },
    {
      flags: '--header <name>',
      description:
        'header that contains the token; in Authorization, the token follows Bearer or another scheme (default: X-Node-Token)',
      repeats: true,
    },
    {
      flags: '--basic-user <user>',
      description: 'the token is this user’s password in HTTP Basic authentication',
      repeats: true,
    },
    { flags: '--query-parameter <name>', description: 'the token is in this query parameter', repeats: true },
    { flags: '--cookie <name>', description: 'the token is in this cookie', repeats: true },
    {
      flags: '--body-field <field>',
      description: 'the token is in this field of a form or JSON body, such as params.0',
      repeats: true,
    },
    {
      flags: '--jwt',
      description:
        'requests carry a JWT that is signed with the secret, in the locations above or else in Authorization; if the program revokes JWTs by their full text, a revoked JWT works again after a switch to a new version',
    },
    {
      flags: '--hmac-header <name>',
      description:
        'header that contains an HMAC of the body, made with the secret; the formats of Stripe, Slack and Standard Webhooks also work',
      repeats: true,
    },
    {
      flags: '--share-port',
      description: 'forward requests that lack the secret, and let the program accept or reject them',
    },
    { flags: '--exempt-path <path...>', description: 'exact path that needs no token' },
    {
      flags: '--ready-path <path>',
      description:
        "path without side effects that Rollcall requests to test whether the program has started; can also be 'POST /PATH' (default: / with --listen)",
      repeats: true,
    },
    {
      flags: '--trusted-proxy <network...>',
      description: 'proxy whose X-Forwarded-For header is trusted to identify the caller',
    },
    { flags: '--tls-cert <file>', description: 'serve TLS with this certificate' },
    { flags: '--tls-key <file>', description: 'private key for --tls-cert' },
    {
      flags: '--tls-identity <identity>',
      description: 'serve TLS with the certificate of this identity instead: listener or /service/NAME',
    },
    {
      flags: '--drain-timeout <duration>',
      description: `how long to wait for requests to finish, and for the program to stop; without this flag, a systemd unit's own stop timeout applies (default: ${DEFAULTS.timeout})`,
    },
    {
      flags: '--start-timeout <duration>',
      description: `how long to wait for the program to respond or, if it has no port, to stay up (default: ${DEFAULTS.timeout}, or twice its first start); the longer of the two applies`,
    },
    {
      flags: '--hold-timeout <duration>',
      description: `reject a caller after holding it for this long (default: ${DEFAULTS.holdTimeout})`,
    },
    {
      flags: '--hold-limit <count>',
      description: `reject new callers while this many are being held (default: ${DEFAULTS.holdLimit})`,
    },
    {
      flags: '--reencrypt <command>',
      description: 'for an encryption key: command that re-encrypts all data with the new version',
    },
    {
      flags: '--verify <command>',
      description: 'with --reencrypt: command that succeeds only if the key that it receives decrypts all data',
    },
    {
      flags: '--grant <user>',
      description: 'instead of starting a program, allow this USER or :GROUP to use `rollcall run` with the secrets',
    },
    {
      flags: '--install <directory>',
      description: 'instead of starting a program, copy Rollcall to this directory for use in another container image',
    },
    stateOption,
    { flags: '--config <file>', description: 'configuration file of the agent (default: the one from `agent join`)' },
  ],
  groups: runGroups,
  run: async (context, [program, ...args], options) => {
    if (options.install !== undefined && (program ?? options.secret) !== undefined)
      throw usageError(
        '--install cannot be combined with --secret or a program',
        'Run it alone, in an init container.',
      );
    if (options.install !== undefined) return install(options.install);
    if (options.grant !== undefined && program !== undefined)
      throw usageError(
        '--grant cannot be combined with a program',
        'Run the command without the program first. Then start the program as that user, without --grant.',
      );
    if (options.grant !== undefined) return grant(context, options, options.grant);
    if (program === undefined)
      throw usageError('the program is missing', 'Put it after two dashes: `rollcall run --secret NAME -- PROGRAM`.');
    const wanted = readSecrets(options);
    const proxy = readProxy(options, args);
    const hold = readHold(options, args);
    const service = readService(options, program);
    const keyCommands = readKeyCommands(options);
    const templatePath = readTemplatePath(options, args);
    const drainTimeoutMs = readTimeout('--drain-timeout', options.drainTimeout);
    const startTimeoutMs = readTimeout('--start-timeout', options.startTimeout);
    const runner = await import('@rollcall/run/internal/launch');
    runner.exitOnSignals();
    const found = runner.findProgram(program);
    if (found !== 'found') return cannotStart(context, program, found === 'missing' ? 127 : 126);
    const template = templatePath === undefined ? undefined : await runner.readTemplate(templatePath);
    const secrets: RunSecret[] = [];
    for (const one of wanted) secrets.push(await findSecret(context, options, one, runner.listRunFiles));
    const identity = `${secrets[0]?.path}${TLS_SUFFIX}/combined.pem`;
    const files = options.file?.map((file) => resolve(file));
    const plan: RunPlan = {
      command: [program, ...args],
      secrets: secrets.map((secret) => runner.keepListedKeys({ ...secret, files })),
      drainTimeoutMs,
      startTimeoutMs,
      adaptsStartTimeout: options.startTimeout === undefined,
      adaptsStopTimeout: options.drainTimeout === undefined,
      ...service,
      keyCommands,
      template: templatePath,
      files,
      hold,
      proxy: proxy && options.tlsIdentity !== undefined ? { ...proxy, tls: { cert: identity, key: identity } } : proxy,
      isQuiet: context.global.quiet === true,
    };
    for (const name of plan.secrets.flatMap((secret) => runner.listHiddenVariables(secret)))
      context.io.stderr.write(
        `Warning: the program does not receive the old key in ${name}, so it cannot read data that was encrypted with that key. See docs/reference/key-gate.md.\n`,
      );
    // `launch` returns only if the program cannot be executed.
    runner.launch(plan, template);
    return cannotStart(context, program, 126);
  },
});

/**
 * Prints `run_program_unusable`, and returns the exit status that a shell would use: 127 if the program is missing, and
 * 126 if it cannot be executed. Text after `=` is hidden, because a misplaced `VARIABLE=value` may contain a secret.
 */
function cannotStart({ io, view }: Context, program: string, exit: number): Result {
  const failure = describeFailure(
    new RollcallError('run_program_unusable', { program: program.replace(/=.*/s, '=…') }),
  );
  io.stderr.write(`${formatFailure(failure, view, { details: true }).join('\n')}\n`);
  return { json: undefined, text: [], exit };
}

async function install(directory: string): Promise<Result> {
  const executable = (await import('@rollcall/run/internal/launch')).installExecutable(directory);
  return { json: { executable }, text: [`Installed ${printable(executable)}.`] };
}

/**
 * Throws a usage error if the account may be a dynamic user or group of systemd. The token file belongs to a numeric
 * ID, so any unit that receives that ID later could read it.
 */
async function assertPermanent({ owner, group }: Grant): Promise<void> {
  const { mayBeDynamic } = await import('@rollcall/run/internal/launch');
  const account = owner ?? group;
  if (account !== undefined && mayBeDynamic(owner === undefined ? 'group' : 'passwd', account))
    throw usageError(
      `${account} is not a permanent account, so systemd could give its id to another unit`,
      'Check the name. For a unit with DynamicUser=yes, stop it, create its user with `useradd --system --user-group NAME`, and grant that name.',
    );
}

/** Configures the agent to write a token file that `account`, a USER or :GROUP, can read, for each requested secret. */
async function grant(context: Context, options: RunOptions, account: string): Promise<Result> {
  const isSelf = account === context.io.user || account === String(context.io.configFiles.uid);
  const to = isSelf ? {} : readGrant(account);
  await assertPermanent(to);
  const granted: { secret: string; name: string }[] = [];
  let isRunning = true;
  for (const wanted of readSecrets(options)) {
    isRunning = await register(context, await readSetup(context, options), wanted, to);
    granted.push({ secret: wanted.secret, name: tokenFileNameOf(wanted, to) });
  }
  const text = granted.flatMap(({ secret, name }) => [
    `Granted ${secret} to ${printable(account)}.`,
    `To undo that: rollcall service remove ${name}${choiceFlags(options)}`,
    `If you undo it, also rotate ${secret}, because any copy of it stays valid.`,
  ]);
  return {
    json: { granted },
    text,
    notes: isRunning ? [] : ['The agent is not running. A new grant applies when it starts.'],
  };
}
