/** `rollcall run`: starts an unchanged program with current credentials. */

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
    'A job holds a rotation until it ends. A daemon restarts in its turn. With --listen or --hold, its callers wait meanwhile. With {port} in its arguments instead of --to, the new process starts before the old one stops. {rollcall:VARIABLE} puts a secret there. Repeat a flag for several ports, or for several places of the token. Exits as the program does.',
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
        'NAME or VARIABLE=NAME, for a job also with @VERSION; the default variable is that of the import, or NODE_TOKEN',
    },
    {
      flags: '--template <file>',
      description: 'render this with the first secret; its path replaces {template} in the arguments',
    },
    {
      flags: '--file <file>',
      description: 'managed file that the program reads; it changes when the program restarts',
      repeats: true,
    },
    { flags: '--restart', description: 'restart the program when its host switches' },
    { flags: '--listen <address>', description: 'also accept callers here, and check the first secret', repeats: true },
    { flags: '--hold <address>', description: 'or accept any TCP connection here, and check no token', repeats: true },
    { flags: '--to <address>', description: 'loopback address of the program, or unix:PATH', repeats: true },
    { flags: '--accept-file <file>', description: 'accepted tokens in a mounted Secret, with --secret VARIABLE=/FILE' },
    {
      flags: '--name <name>',
      description: 'name of the service; without a port, it is named after the program (default: port-PORT)',
    },
    {
      flags: '--max-unavailable <count>',
      description: 'instances of the service that may restart at once: N or P% (default: 1)',
    },
    {
      flags: '--header <name>',
      description: 'header with the token; in Authorization, after Bearer or another word (default: X-Node-Token)',
      repeats: true,
    },
    { flags: '--basic-user <user>', description: 'the token is the Basic password of this user', repeats: true },
    { flags: '--query-parameter <name>', description: 'the token is in this query parameter', repeats: true },
    { flags: '--cookie <name>', description: 'the token is in this cookie', repeats: true },
    {
      flags: '--body-field <field>',
      description: 'the token is in this field of a form or of JSON, such as params.0',
      repeats: true,
    },
    {
      flags: '--jwt',
      description:
        'those places, or else Authorization, have a JWT that the secret signs; one that the program has revoked by its text works again after a switch',
    },
    {
      flags: '--hmac-header <name>',
      description:
        'the secret signs the body, and this header has the HMAC, also as Stripe, Slack or Standard Webhooks send it',
      repeats: true,
    },
    { flags: '--share-port', description: 'pass on requests without the secret, for the program to judge' },
    { flags: '--exempt-path <path...>', description: 'exact path that needs no token' },
    {
      flags: '--ready-path <path>',
      description: "harmless path that shows that the program has started, or 'POST /PATH' (default: / with --listen)",
      repeats: true,
    },
    { flags: '--trusted-proxy <network...>', description: 'proxy whose X-Forwarded-For names the caller' },
    { flags: '--tls-cert <file>', description: 'serve TLS with this certificate' },
    { flags: '--tls-key <file>', description: 'its private key' },
    { flags: '--tls-identity <identity>', description: 'or with this identity: listener or /service/NAME' },
    {
      flags: '--drain-timeout <duration>',
      description: `time for requests to finish, and for the program to stop; without it, a unit's own stop time applies (default: ${DEFAULTS.timeout})`,
    },
    {
      flags: '--start-timeout <duration>',
      description: `time for the program to answer, or without a port to stay up (default: ${DEFAULTS.timeout}, or twice its first start)`,
    },
    {
      flags: '--hold-timeout <duration>',
      description: `turn a caller away after holding it this long (default: ${DEFAULTS.holdTimeout})`,
    },
    {
      flags: '--hold-limit <count>',
      description: `turn callers away beyond this many held ones (default: ${DEFAULTS.holdLimit})`,
    },
    { flags: '--reencrypt <command>', description: 'for a key that encrypts: rewrites all data with the new version' },
    { flags: '--verify <command>', description: 'and this fails unless the key that it gets decrypts all data' },
    { flags: '--grant <user>', description: 'start nothing, and let this USER or :GROUP run the command' },
    { flags: '--install <directory>', description: 'start nothing, and copy Rollcall there for another image' },
    stateOption,
    { flags: '--config <file>', description: 'configuration file of the agent (default: the one from `agent join`)' },
  ],
  groups: runGroups,
  run: async (context, [program, ...args], options) => {
    if (options.install !== undefined && (program ?? options.secret) !== undefined)
      throw usageError('--install takes no secret and no program', 'Run it alone, in an init container.');
    if (options.install !== undefined) return install(options.install);
    if (options.grant !== undefined && program !== undefined)
      throw usageError(
        '--grant starts no program',
        'Leave out the program. Then start it as that user, without --grant.',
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
        `Warning: the program does not get the old key in ${name}, so data that needs it is unreadable. See docs/reference/key-gate.md.\n`,
      );
    runner.launch(plan, template);
    return cannotStart(context, program, 126);
  },
});

/** Exits as a shell would. */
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

/** The token file belongs to an id, so whoever gets that id later could read it. */
async function assertPermanent({ owner, group }: Grant): Promise<void> {
  const { mayBeDynamic } = await import('@rollcall/run/internal/launch');
  const account = owner ?? group;
  if (account !== undefined && mayBeDynamic(owner === undefined ? 'group' : 'passwd', account))
    throw usageError(
      `${account} is no permanent account, so systemd could give its id to another unit`,
      'Check the name. For a unit with DynamicUser=yes, stop it, create its user with `useradd --system --user-group NAME`, and grant that name.',
    );
}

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
    `After an undo, rotate ${secret}, because a copy would stay valid.`,
  ]);
  return {
    json: { granted },
    text,
    notes: isRunning ? [] : ['The agent is not running. A new grant applies when it starts.'],
  };
}
