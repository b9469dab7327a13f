/**
 * `rollcall agent`: the commands for the agent, the Rollcall daemon that runs on each host. `start` runs it in the
 * foreground. `status`, `metrics`, `reload`, `probe` and `leave` talk to the running agent, which they find through its
 * state directory. `reset-host-key` replaces the key pair to which the hub encrypts this host's secrets, and `relay` is
 * a sidecar for pods. The other subcommands are defined in the `agent-*.ts` files beside this one.
 *
 * A probe is a test request that shows which versions of a token a server accepts.
 */

import { once } from 'node:events';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { formatAge, formatInstant, printable } from '@rollcall/core/wording';
import { type AgentProbeAnswer, type AgentStatusAnswer, agentConfigTable, agentMetricTable } from '@rollcall/protocol';
import { readAgentSettings } from '../../config/agent-config.ts';
import { type StateOptions, stateDirOf, stateOption } from '../../config/agent-state.ts';
import { type SettingOptions, settingOptions } from '../../config/config-source.ts';
import { loadAgent } from '../../optional-package.ts';
import { byAgentClock } from '../../output/agent-view.ts';
import { fieldsIf, isUntouchedMaster, type VerboseOptions, verboseOption } from '../../output/internals.ts';
import { leaseFields } from '../../output/lease.ts';
import { formatFields, indented, type View, wrap } from '../../output/page.ts';
import { formatProbesOf, formatServiceProbes, serviceFields } from '../../output/services.ts';
import type { Cell } from '../../output/table.ts';
import { tokenFileFields } from '../../output/token-files.ts';
import type { AgentPackage } from '../../ports.ts';
import { confirmCutOff, type YesOptions } from '../../questions/confirm-change.ts';
import { withJoinedConfig } from '../../setup/joined-config.ts';
import { readPendingJoin } from '../../setup/pending-join.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Noun, type Verb, yesOption } from '../../verb.ts';
import { issuerSetup } from './agent-issuer-setup.ts';
import { joinVerb } from './agent-join.ts';
import { testIssuer } from './agent-test-issuer.ts';
import { wait } from './agent-wait.ts';
import { webhookVerb } from './agent-webhook.ts';

const start = defineVerb<SettingOptions & StateOptions>({
  usage: 'start',
  summary: 'Run the agent in the foreground',
  details:
    'If you pass only --state, the agent reads the configuration file that `agent join` wrote: /etc/rollcall/agent.yaml for the default state directory, and DIR.yaml for any other. Once `rollcall run` has used that configuration, the agent reads the file even if you pass other flags, and those flags override it.',
  examples: [
    'rollcall agent start --state /var/lib/rollcall-agent --join /run/token',
    'rollcall agent start --state /var/lib/rollcall-agent      (after joining)',
    'rollcall agent start --state /var/lib/rollcall-agent --hub https://HUB:7443 \\',
    '    --host agent-9 --hub-root-file hub-root.json --master-file master',
    'rollcall agent start --config /etc/rollcall/agent.yaml',
  ],
  options: settingOptions(agentConfigTable),
  run: async (context, _args, given) => {
    const options = await withJoinedConfig(context, given);
    const agent = await loadAgent(context.io);
    const read = async () => {
      const { stateDir, ...config } = await readAgentSettings(context, options);
      if (stateDir === undefined)
        throw usageError(
          'no state directory specified',
          'Pass --state DIR, or set `state:` in the configuration file.',
        );
      return { ...config, stateDir };
    };
    const settings = await read();
    const pending = options['join'] === undefined ? await readPendingJoin(context.io, settings.stateDir) : {};
    const reload = options.config === undefined ? {} : { reload: async () => ({ ...(await read()), ...pending }) };
    await agent.runAgentProcess({ ...settings, ...pending, ...reload });
    return { json: { stopped: true }, text: ['The agent has stopped.'] };
  },
});

const status = defineVerb<StateOptions & VerboseOptions>({
  usage: 'status',
  summary: 'Show the agent’s fingerprint, secrets and problems',
  examples: ['rollcall agent status', 'rollcall agent status --state ./agent-1'],
  options: [stateOption, verboseOption],
  run: async (context, _args, options) => {
    const agent = await loadAgent(context.io);
    const answer = await agent.readAgentStatus(stateDirOf(context.io, options));
    return { json: answer, text: formatStatus(answer, context.view, options.verbose) };
  },
});

const metrics = defineVerb<StateOptions>({
  usage: 'metrics',
  summary: 'Print the agent’s metrics for Prometheus',
  details: 'Write the output into the directory of the node exporter’s textfile collector.',
  examples: ['rollcall agent metrics'],
  options: [stateOption],
  run: async (context, _args, options) => {
    const { audit } = await (await loadAgent(context.io)).readAgentStatus(stateDirOf(context.io, options));
    const values = {
      rollcall_agent_audit_alarm: audit?.alarm ? 1 : 0,
      rollcall_agent_audit_records: audit?.size ?? 0,
    } satisfies Record<keyof typeof agentMetricTable, number>;
    const text = Object.entries(agentMetricTable).flatMap(([name, { help, type }]) => [
      `# HELP ${name} ${help}`,
      `# TYPE ${name} ${type}`,
      `${name} ${values[name as keyof typeof values]}`,
    ]);
    return { json: values, text };
  },
});

const reload = defineVerb<StateOptions>({
  usage: 'reload',
  summary: 'Reload the configuration file, if it is valid',
  examples: ['rollcall agent reload'],
  options: [stateOption],
  run: async (context, _args, options) => {
    const agent = await loadAgent(context.io);
    const answer = await agent.reloadAgent(stateDirOf(context.io, options));
    const changed = answer.changed.length === 0 ? 'No changes.' : `Reloaded: ${answer.changed.join(', ')}.`;
    const waiting =
      answer.needRestart.length === 0 ? [] : [`Restart the agent to apply: ${answer.needRestart.join(', ')}.`];
    return { json: answer, text: [changed, ...waiting] };
  },
});

const leave = defineVerb<StateOptions & YesOptions>({
  usage: 'leave',
  summary: 'Remove this ephemeral host from the fleet',
  details:
    'Run this command after the host’s services have stopped. The agent sends its final usage report to the hub, deletes the host’s identity, and then stays idle until you stop it.',
  examples: ['rollcall agent leave'],
  options: [stateOption, yesOption],
  run: async (context, _args, options) => {
    const { leaveFleet, readAgentStatus } = await loadAgent(context.io);
    if (leaveFleet === undefined)
      throw usageError('the installed agent is too old to support `agent leave`', 'Upgrade @rollcall/agent.');
    const state = stateDirOf(context.io, options);
    // A failure to read the status is ignored here, because `leaveFleet` reports why the agent does not answer.
    const names = await readAgentStatus(state).then(listDependents, () => []);
    await confirmCutOff(
      context,
      { effect: 'the following will receive no new versions after the host has left', names },
      options,
    );
    const answer = await leaveFleet(state);
    return { json: answer, text: [`${answer.host} has left the fleet.`] };
  },
});

const probe = defineVerb<StateOptions>({
  usage: 'probe',
  summary: 'Test which tokens this host accepts',
  details: 'Probes the agent’s listener and its services. Exits 3 if a probe fails or there is nothing to probe.',
  examples: ['rollcall agent probe'],
  options: [stateOption],
  run: async (context, _args, options) => {
    const agent = await loadAgent(context.io);
    const answer = await agent.probeAgent(stateDirOf(context.io, options));
    const { services = [] } = answer;
    const result = { json: answer, text: formatProbes(answer, context.view) };
    const probes = [...answer.probes, ...services.flatMap((service) => service.probes)];
    if (!answer.probes.every(({ passed }) => passed)) {
      return { ...result, exit: 3, failure: new RollcallError('probe_failed') };
    }
    if (!probes.every(({ passed }) => passed)) {
      return { ...result, exit: 3, failure: new RollcallError('service_probe_failed') };
    }
    if (services.some(({ problem }) => problem !== null)) {
      return { ...result, exit: 3, failure: new RollcallError('service_probe_unanswered') };
    }
    // A host without a shared token has nothing to probe, which must not look like success.
    return probes.length === 0 ? { ...result, exit: 3 } : result;
  },
});

const resetHostKey = defineVerb<{ readonly state: string; readonly yes?: boolean }>({
  usage: 'reset-host-key',
  summary: 'Generate a new host key',
  details: 'Stop the agent first. An operator must approve the new key on the hub.',
  examples: ['rollcall agent reset-host-key --state /var/lib/rollcall-agent'],
  // No default, because this command destroys a key.
  options: [{ flags: '--state <dir>', description: 'state directory of the agent', required: true }, yesOption],
  run: async (context, _args, { state, yes }) => {
    const agent = await loadAgent(context.io);
    await context.confirm(
      `Generate a new host key in ${state}? This host cannot receive new secrets until the key is approved on the hub.`,
      yes === undefined ? {} : { yes },
    );
    const answer = await agent.resetHostKey(state);
    return { json: answer, text: formatReset(answer, context.view) };
  },
});

const DEFAULT_PORT = '7445';

const relayVerb: Verb = defineVerb<{ readonly port?: string }>({
  usage: 'relay <directory>',
  summary: 'Buffer a pod’s usage reports for the cluster’s agent',
  details:
    'Run this command as a sidecar of a service whose Rollcall library reads tokens.json from the Secret that is mounted at <directory>. The relay does not connect to the hub.',
  examples: ['rollcall agent relay /token'],
  options: [
    {
      flags: '--port <port>',
      description: `port from which the agent collects the reports (default: ${DEFAULT_PORT})`,
    },
  ],
  run: async ({ io }, [directory = ''], { port = DEFAULT_PORT }) => {
    if (!/^[1-9]\d*$/.test(port) || Number(port) > 65_535) throw usageError('--port must be a number from 1 to 65535');
    const { openRelay, stopOnSignals } = await import('@rollcall/agent/internal/relay');
    const relay = await openRelay(io.clock, directory, { port: Number(port) });
    await once(stopOnSignals().signal, 'abort');
    await relay.close();
    return { json: { stopped: true }, text: ['The relay has stopped.'] };
  },
});

export const agentNoun: Noun = {
  verbs: [
    joinVerb,
    start,
    status,
    wait,
    metrics,
    reload,
    probe,
    relayVerb,
    webhookVerb,
    issuerSetup,
    testIssuer,
    leave,
    resetHostKey,
  ],
};

/** The problems of a service that no longer answers probes. Its status still shows the last answered probe's result. */
const unansweredProblems: ReadonlySet<string | null> = new Set([
  'service_unreachable',
  'service_timeout',
  'service_probe_unanswered',
  'service_user_untrusted',
  'probe_command_failed',
  'run_not_running',
]);

/**
 * Describes what may still need new versions after the host has left: the stores that the agent writes, and the
 * services that answered their last probe. It sends no new probe, because the host's final usage report would have to
 * account for those requests.
 */
function listDependents({ services = [], tokenFiles = [] }: AgentStatusAnswer): string[] {
  return [
    ...tokenFiles.filter(({ path }) => !path.startsWith('/')).map(({ secret, path }) => `${secret}: store ${path}`),
    ...services
      .filter(({ passed, problem }) => passed !== null && !unansweredProblems.has(problem))
      .map(({ secret, name }) => `${secret}: service ${name}, which answered its last probe`),
  ];
}

/**
 * Formats the output of `agent status`. Internal fields appear only with `--verbose`, or if the hub reports the host's
 * key as anything other than pinned.
 */
function formatStatus(answer: AgentStatusAnswer, ownView: View, isVerbose = false): string[] {
  const view = byAgentClock(answer, ownView);
  const { style } = view;
  const held = Object.entries(answer.held).map(([secret, at]) => `${secret} revision ${at.epoch}.${at.revision}`);
  const heartbeats = Object.entries(answer.heartbeats).map(([result, n]) => `${n} ${result}`);
  const { sends } = answer;
  const showsAll = isVerbose || (answer.pin !== null && answer.pin !== 'pinned');
  const fields: [string, Cell][] = [
    ['fingerprint', answer.fingerprint],
    ...fieldsIf(showsAll, ['incarnation', answer.incarnation === null ? 'unknown' : String(answer.incarnation)]),
    [
      'hub',
      answer.hubReachable
        ? { text: `reachable, last response ${formatAge(answer.lastAnswerAt, view.nowMs)}`, paint: style.good }
        : { text: `NOT reachable, last response ${formatAge(answer.lastAnswerAt, view.nowMs)}`, paint: style.bad },
    ],
    ...fieldsIf(
      showsAll,
      ['pin', { text: answer.pin ?? 'unknown', paint: answer.pin === 'pinned' ? style.good : style.warn }],
      ['secrets', held.join(', ') || 'none yet'],
    ),
    ...fieldsIf(showsAll || sends === null || !isUntouchedMaster(sends.secret, sends.version), [
      'sends',
      sends === null ? 'nothing' : `${sends.secret}${sends.version === null ? '' : ` version ${sends.version}`}`,
    ]),
    ['heartbeats', heartbeats.join(', ') || 'none yet'],
    ...(answer.tokens ?? []).map(({ secret, accepts, sends: version }): [string, Cell] => [
      'token',
      `${secret}: accepts ${accepts.join(' and ')}, sends ${version}`,
    ]),
    ...formatCertificate(answer, view),
    ...formatAudit(answer.audit, view),
    ...leaseFields(answer.lease, view, showsAll),
    ...formatSkew(answer.skewMs ?? 0, view),
    ...formatListener(answer.listener, view),
    ...tokenFileFields(answer, view),
    ...serviceFields(answer, view),
  ];
  return [
    style.bold(printable(answer.host)),
    ...formatFields(fields, view),
    ...(answer.problems.length === 0 ? [] : ['', 'Problems:']),
    ...answer.problems.flatMap((problem) => [
      `  ${style.bad(printable(problem.code))}`,
      ...indented(problem.hint, view, 4),
    ]),
  ];
}

function formatCertificate({ certificateExpiresAt: at, skewMs = 0 }: AgentStatusAnswer, view: View): [string, Cell][] {
  // The hub validates this certificate by its own clock, so correct for the skew.
  const hubNowMs = view.nowMs - skewMs;
  if (at === undefined) return [];
  const end = formatInstant(at, hubNowMs);
  return [
    [
      'certificate',
      Date.parse(at) < hubNowMs ? { text: `EXPIRED ${end}`, paint: view.style.bad } : `valid until ${end}`,
    ],
  ];
}

function formatAudit(audit: AgentStatusAnswer['audit'], { style, nowMs }: View): [string, Cell][] {
  if (audit === undefined) return [];
  const { size, checkedAt, alarm } = audit;
  if (alarm !== null) {
    const text = `ALARM: ${alarm.reason}, noticed ${formatAge(alarm.at, nowMs)}`;
    return [['audit log', { text, paint: style.bad }]];
  }
  const checked = checkedAt === null ? 'not checked yet' : `checked ${formatAge(checkedAt, nowMs)}`;
  return [['audit log', size === 0 ? checked : `up to record ${size}, ${checked}`]];
}

function formatSkew(skewMs: number, { style }: View): [string, Cell][] {
  if (Math.abs(skewMs) <= limits.clockSkewMs) return [];
  const text = `${Math.round(Math.abs(skewMs) / 60_000)} min ${skewMs > 0 ? 'ahead of' : 'behind'} the hub`;
  return [['clock', { text, paint: style.warn }]];
}

function formatListener(listener: AgentStatusAnswer['listener'], { style }: View): [string, Cell][] {
  if (listener === undefined || listener.address === null) return [];
  const { open, address, reason } = listener;
  return [
    [
      'listener',
      open
        ? { text: `open on ${address}`, paint: style.good }
        : { text: `CLOSED on ${address}: ${reason ?? 'not opened yet'}`, paint: style.bad },
    ],
  ];
}

function formatProbes({ address, probes, services = [] }: AgentProbeAnswer, view: View): string[] {
  const own = address === null ? [] : formatProbesOf(address, probes, view);
  return [...own, ...services.flatMap((service) => formatServiceProbes(service, view))];
}

function formatReset(answer: Awaited<ReturnType<AgentPackage['resetHostKey']>>, view: View): string[] {
  const { host, former, fingerprint, keptAs } = answer;
  return [
    `${view.style.bold(printable(host))} has a new host key.`,
    ...formatFields(
      [
        ['new', fingerprint],
        ['old', former],
        ['backup', keptAs],
      ],
      view,
    ),
    ...wrap(
      'The host’s current secrets keep working, but it cannot decrypt new ones until you approve the new key. Start the agent, then run this on the hub:',
      view.width,
    ),
    `  rollcall pin approve ${printable(host)} --fingerprint FULL`,
    ...wrap('Then delete the backup, which contains the old key.', view.width),
  ];
}
