/**
 * `rollcall service`: the commands `add`, `list`, `check` and `remove`, and the list of all `service` subcommands. They
 * run on a host, and work with the local agent's configuration and status.
 *
 * A service is a program that is registered with the agent under a name. `add` configures a token file for it: a
 * directory in which the agent keeps the current token. The agent can also probe the service, by sending test requests
 * that show which tokens it accepts.
 */

import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { readAgentConfig } from '@rollcall/protocol';
import { disconnect, type RemoveOptions } from '../../connect/disconnect.ts';
import { assertSetCommandsIdle, removeStoredValues } from '../../connect/undo/stored-values.ts';
import { readInnerToken } from '../../credentials/imported-value.ts';
import { durationOption } from '../../input/time-option.ts';
import { describeRemoved } from '../../output/connect/removed.ts';
import { withRemovedSetCommands } from '../../output/connect/set-command.ts';
import { formatLocalInnerTokens } from '../../output/inner-tokens.ts';
import { type View, wrap } from '../../output/page.ts';
import { conflictsOf, editsOf, formatProxySteps } from '../../output/proxy-steps.ts';
import { formatProxyRemoval } from '../../output/removed-service.ts';
import { formatCheck } from '../../output/service-checks.ts';
import { formatResumeStep } from '../../output/service-pause.ts';
import { formatTable } from '../../output/table.ts';
import { assertNotPaused, dropUnusedPauses } from '../../pause/read-pauses.ts';
import { addService, removeService } from '../../services/change-service.ts';
import { type Checked, checkServices, selectTokenFiles, sharedTokenFiles } from '../../services/check-services.ts';
import { checkSites } from '../../services/check-sites.ts';
import { type FittedPlan, fitService } from '../../services/fit-service.ts';
import {
  type AgentChoice,
  type AgentSetup,
  agentOptions,
  choiceFlags,
  findDropIn,
  findStateDir,
  holdsKey,
  readSetup,
  readStatus,
} from '../../services/local-agent.ts';
import { countRoles, proxyDirectoryOf } from '../../services/plan-service.ts';
import { type ProxyName, proxyNames } from '../../services/proxies.ts';
import { readRecord } from '../../services/proxy-record.ts';
import { runChecks, selectChecks } from '../../services/run-checks.ts';
import { parseSetting, readSettingFlags, settingFlags } from '../../services/settings.ts';
import { type Context, defineVerb, type Noun, type Result, type VerbOptions } from '../../verb.ts';
import { connectVerb } from './service-connect.ts';
import { pauseVerb, resumeVerb } from './service-pause.ts';

const DEFAULT_TIMEOUT = '15s';
const timeoutOption: VerbOptions = {
  flags: '--timeout <duration>',
  description: `how long to wait (default: ${DEFAULT_TIMEOUT})`,
};

const NO_SERVICES = 'This agent has no services. To connect one, run `rollcall service connect`.';

const UNPROBED =
  'This service has no probe, so rotations will stop with probe_missing, unless the secret is a signing or encryption key. Add --url or --probe-command, or --send-only if the program only sends the token.';

interface AddOptions extends AgentChoice {
  readonly proxy?: ProxyName;
  readonly proxyConfig?: readonly string[];
  readonly exemptPath?: readonly string[];
  readonly innerTokenFile?: string;
  readonly innerTokenVariable?: string;
  readonly keepAuthorization?: boolean;
  readonly set?: readonly string[];
  readonly timeout?: string;
  readonly [flag: string]: unknown;
}

const add = defineVerb<AddOptions>({
  usage: 'add <name>',
  summary: 'Write a token file for a proxy, a library or a template',
  details:
    'Most programs need `rollcall service connect` instead. This command configures the running agent, and then probes the service, which means that it sends test requests to see which tokens the service accepts. A signing or encryption key needs no probe. To change a service, repeat the command with all of its flags. Exits 3 if the agent does not write the token file.',
  examples: [
    'rollcall service add api --secret fleet-token --proxy nginx \\',
    '    --url http://127.0.0.1:8080/nodes',
    'rollcall service add report --secret fleet-token --send-only --owner report',
  ],
  options: [
    { flags: '--proxy <name>', description: 'let this proxy check the token', choices: proxyNames },
    {
      flags: '--proxy-config <file...>',
      description:
        'configuration files of the proxy; with this flag, the command fails if checking the token would change how the site works (default: find them)',
    },
    { flags: '--exempt-path <path...>', description: 'exact path that needs no token, such as /healthz' },
    ...Object.values(settingFlags),
    {
      flags: '--inner-token-file <file>',
      description: 'fixed token that the proxy sends to the service; - for standard input',
    },
    {
      flags: '--inner-token-variable <name>',
      description: 'variable to read, if --inner-token-file is an environment file',
    },
    {
      flags: '--keep-authorization',
      description: 'always forward the Authorization header, even if it contains a host token',
    },
    { flags: '--set <key=value...>', description: 'any other setting of a token file' },
    timeoutOption,
    ...agentOptions,
  ],
  groups: {
    'Common options': ['--secret', '--url', '--probe-command', '--send-only', '--owner', '--group'],
    'A proxy that checks the token': [
      '--proxy',
      '--proxy-config',
      '--exempt-path',
      '--inner-token-file',
      '--inner-token-variable',
      '--keep-authorization',
    ],
    'Location of the token in a request': ['--header', '--basic-user', '--query-parameter'],
    'Reload the program': [
      '--reload-unit',
      '--reload-pid-file',
      '--reload-command',
      '--reload-haproxy-socket',
      '--restart-unit',
    ],
    'Other options': ['--template', '--set', '--timeout', '--state', '--config'],
  },
  run: async (context, [name = ''], options) => {
    const { proxy, proxyConfig, keepAuthorization, exemptPath: exemptPaths } = options;
    const timeoutMs = durationOption('--timeout', options.timeout ?? DEFAULT_TIMEOUT);
    const settings = readSettingFlags(options, options.set ?? []);
    const innerToken = await readInnerToken(context, options.innerTokenFile, options.innerTokenVariable);
    const setup = await readSetup(context, options);
    const inner = innerTokenSettings(options.innerTokenFile, proxyDirectoryOf(setup, name));
    const hasRole = countRoles(settings) > 0;
    const isKey = !hasRole && (await holdsKey(context, setup.stateDir, settings['secret']));
    const wanted = { name, isKey, proxy, proxyConfig, innerToken, keepAuthorization, exemptPaths };
    const plan = await fitService(context.io, setup, { ...wanted, settings: { ...inner, ...settings } });
    const { reload } = plan.tokenFile;
    await assertNotPaused(context, setup, reload?.by === 'unit' ? [name, reload.unit] : [name]);
    const changes = await addService(context, setup, plan);
    // The probe cannot pass until the operator has pointed the program at the new files. So wait only until the agent
    // has written them and has loaded the new probe URL.
    const until = (one: Checked): boolean =>
      one.isWritten &&
      one.check.problem?.code !== 'token_file_missing' &&
      one.check.url === (plan.tokenFile.service?.probeUrl ?? null);
    const [{ check, isWritten }] = (await checkServices(context, setup.stateDir, { name, timeoutMs, until })) as [
      Checked,
    ];
    const { path, owner, group } = plan.tokenFile;
    const edits = editsOf(plan, proxy);
    const conflicts = conflictsOf(plan.site);
    // Whether the proxy's site configuration has conflicts, or lacks lines that Rollcall needs.
    const hasSteps =
      conflicts.length > 0 ||
      (plan.site?.unread === undefined && plan.site?.edits.some(({ state }) => state === 'missing') === true);
    const json = { name, ...changes, file: plan.dropIn.path, path, additions: plan.additions, edits, conflicts, check };
    const headline = changes.changed
      ? `Configured ${name} in ${printable(plan.dropIn.path)}.`
      : `${name} is unchanged.`;
    const { view } = context;
    if (!isWritten)
      return {
        json,
        text: [headline, ...formatCheck(check, view)],
        exit: 3,
        failure: new RollcallError('token_file_missing'),
      };
    // Omit the probe's result if the proxy has yet to load its changed files, or if all is well and there is no URL.
    const omitsProbe = changes.proxyChanged || (check.ok && check.url === null);
    const text = [
      headline,
      isKey
        ? `The directory with the keys is ${printable(path)}`
        : `Programs that send the token read it from ${printable(path)}/send`,
      ...((owner ?? group) === undefined
        ? ['Only the agent’s user and group can read it. For others, add --owner or --group.']
        : []),
      ...(omitsProbe ? [] : ['', ...formatCheck(check, view)]),
      ...(check.ok && !changes.proxyChanged && !hasSteps ? [] : formatNextSteps(setup, plan, options, view)),
    ];
    return { json, text, notes: hasRole || isKey ? [] : [UNPROBED] };
  },
});

/** Returns what the operator must still do after `service add`, and the command to run afterwards. */
function formatNextSteps(setup: AgentSetup, plan: FittedPlan, options: AddOptions, view: View): string[] {
  const { proxy } = options;
  const { name, path } = plan.tokenFile;
  const check = `Check the result: rollcall service check ${name}${choiceFlags(options)}`;
  if (proxy === undefined) return ['', `Point the program at ${printable(path)}`, check];
  const undo = `To continue without the proxy, first run: rollcall service remove ${name}${choiceFlags(options)}`;
  // The site does not use Rollcall's files, and there are no edits to suggest that would make it use them.
  const isRefused = editsOf(plan, proxy).length === 0 && plan.site?.uses === 'none';
  return ['', ...formatProxySteps(plan, proxy, setup.hasSystemd, view), isRefused ? undo : check];
}

const list = defineVerb<AgentChoice>({
  usage: 'list',
  summary: 'List the programs that receive a token from this agent',
  examples: ['rollcall service list'],
  options: agentOptions,
  run: async (context, _args, options) => {
    const status = await readStatus(context, await findStateDir(context, options));
    const files = sharedTokenFiles(status).map((file) => {
      const { name, secret, path, state, cause, units, inPlace, crashedUnits } = file;
      const service = status.services?.find((one) => one.name === name);
      const problem = file.problem ?? service?.problem ?? (crashedUnits ? 'run_not_running' : null);
      const isProven = service === undefined || (service.passed === true && service.reports === true);
      const ok = isProven && state === 'reloaded' && problem === null;
      return {
        name,
        secret,
        path,
        units,
        inPlace,
        frontOf: service?.frontOf,
        url: service?.url ?? null,
        ok,
        problem,
        pausedAs: problem === 'service_paused' ? cause : undefined,
        retiredInnerVersion: service?.retiredInnerVersion,
      };
    });
    const checks = selectChecks(status.services).map(({ name, secret, url, passed, problem }) => ({
      ...{
        name,
        secret,
        path: url,
        units: undefined,
        inPlace: undefined,
        frontOf: undefined,
        url,
        problem,
        retiredInnerVersion: undefined,
      },
      ok: passed === true && problem === null,
    }));
    const services = [...files, ...checks];
    const columns = ['NAME', 'SECRET', 'URL OR FILE', 'STATUS'].map((title) => ({ title }));
    const rows = services.map(({ name, secret, path, units, inPlace, frontOf, url, ok, problem }) => ({
      cells: [
        units?.join(', ') ?? (inPlace ? '-' : name),
        secret,
        frontOf ? `front of ${frontOf}` : (url ?? path),
        problem ?? (ok ? 'ok' : 'unverified'),
      ],
    }));
    const paused = new Set(files.flatMap(({ pausedAs }) => pausedAs ?? []));
    const resumeSteps = [...paused].map((name) => formatResumeStep(name, choiceFlags(options)));
    return {
      json: { services },
      text:
        rows.length === 0
          ? [NO_SERVICES]
          : [
              ...formatTable(columns, rows, context.view.width),
              ...formatLocalInnerTokens(services, context.view),
              ...resumeSteps,
            ],
    };
  },
});

const check = defineVerb<AgentChoice & { readonly timeout?: string }>({
  usage: 'check [name]',
  summary: 'Test whether services are ready for a rotation',
  details:
    'Specify a service, a unit or a managed file, or omit the name to test all of them. Exits 3 unless each service accepts the token, rejects a wrong token, and reports its callers. For a service behind a proxy, it also checks that the site’s configuration contains the lines that Rollcall needs. It also reruns each check command that was set with `service connect --check`.',
  examples: ['rollcall service check', 'rollcall service check api'],
  options: [timeoutOption, ...agentOptions],
  run: async (context, [name], options) => {
    const timeoutMs = durationOption('--timeout', options.timeout ?? DEFAULT_TIMEOUT);
    const stateDir = await findStateDir(context, options);
    const siteFindingsOf = await checkSites(context, options, name);
    const until = (one: Checked): boolean =>
      one.check.ok || one.check.problem?.code === 'service_paused' || siteFindingsOf(one.check.name).problem !== null;
    const status = await readStatus(context, stateDir);
    const commands = selectChecks(status.services, name);
    const hasFiles = selectTokenFiles(status, name).length > 0;
    if (name === undefined && !hasFiles && commands.length === 0)
      throw new RollcallError('service_unknown', { services: [], hint: NO_SERVICES });
    const isOnlyCommand = commands.length > 0 && !hasFiles;
    const wanted = { name, select: selectTokenFiles, timeoutMs, until };
    const checked = isOnlyCommand ? [] : await checkServices(context, stateDir, wanted);
    const fileChecks = checked.map(({ check: probed }) => {
      if (probed.url === null) return probed;
      const { problem, warnings } = siteFindingsOf(probed.name);
      return {
        ...probed,
        ok: probed.ok && problem === null,
        problem: problem ?? probed.problem,
        warnings: [...probed.warnings, ...warnings],
      };
    });
    const services = [...fileChecks, ...(await runChecks(context, stateDir, commands))];
    const ok = services.every((one) => one.ok);
    return {
      json: { ok, services },
      text: services.flatMap((one) => formatCheck(one, context.view)),
      exit: ok ? 0 : 3,
    };
  },
});

const remove = defineVerb<RemoveOptions>({
  usage: 'remove <name>',
  summary: 'Stop updating a service, a unit or a file',
  details:
    'A unit that starts through `rollcall run` is restarted without it. A managed file keeps the secret that it currently contains. For a service from `service add`, the token file and the generated proxy files are not deleted, because a proxy cannot start without the files that it includes.',
  examples: [
    'rollcall service remove api',
    'rollcall service remove web.service',
    'rollcall service remove /etc/cron.d/report',
  ],
  options: [
    {
      flags: '--force',
      description:
        'remove even a unit during a rotation, a file that a connected unit needs, or a program whose --set-command has failed',
    },
    ...agentOptions,
  ],
  run: async (context, [name = ''], options) => {
    const setup = await readSetup(context, options);
    if (!options.force) await assertSetCommandsIdle(context, setup, name);
    const result = await removeNamed(context, setup, name, options);
    return withRemovedSetCommands(result, await removeStoredValues(context, setup), context.view);
  },
});

/**
 * Removes a connected unit or managed file, or else a service that `service add` created. The result of the latter has
 * `changed: false` if no such service exists.
 */
async function removeNamed(context: Context, setup: AgentSetup, name: string, options: RemoveOptions): Promise<Result> {
  const disconnected = await disconnect(context, setup, name, options);
  if (disconnected !== undefined) {
    await dropUnusedPauses(context, setup);
    return describeRemoved(name, disconnected, context.view);
  }
  parseSetting('name', name);
  const tokenFile = readAgentConfig(findDropIn(setup, name).existing, {}).tokenFiles?.[0];
  const changed = await removeService(context, setup, name);
  await dropUnusedPauses(context, setup);
  const { view, io } = context;
  const directory = proxyDirectoryOf(setup, name);
  const hasProxy = (await io.configFiles.list(directory)).length > 0;
  // A damaged record must not keep a service from being removed.
  const record = await readRecord(io.configFiles, directory).catch(() => undefined);
  const removed = { directory, tokenFile, record, agentFlags: choiceFlags(options) };
  const headline = changed
    ? `Removed ${name}. Its token file is no longer updated, and rotations no longer wait for it.`
    : `There is no service ${name}.`;
  return {
    json: { name, changed },
    text: [...wrap(headline, view.width), ...(hasProxy ? formatProxyRemoval(removed, view) : [])],
  };
}

export const serviceNoun: Noun = {
  verbs: [connectVerb, add, list, check, pauseVerb, resumeVerb, remove],
};

/**
 * Returns the token file settings for an inner token, the fixed token that a proxy sends to the service behind it.
 * `file` is the value of `--inner-token-file`. Its path is recorded unless it is a pipe, which cannot be read again.
 */
function innerTokenSettings(file: string | undefined, proxyDirectory: string): Record<string, string> {
  if (file === undefined) return {};
  const isPipe = /^(?:-$|\/dev\/(?:stdin|fd\/)|\/proc\/)/.test(file);
  return { proxy_directory: proxyDirectory, ...(!isPipe && { inner_token_file: resolve(file) }) };
}
