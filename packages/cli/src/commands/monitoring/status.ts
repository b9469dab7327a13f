/**
 * `rollcall status`: summarizes the hub, its hosts, rotations and secrets, and the local agent on one page. Each
 * subject is a section with a state, and the worst state determines the exit code. A section that cannot be read shows
 * its error without hiding the others.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { evaluateExpiry } from '@rollcall/core/internal/declaring';
import { describeDependent } from '@rollcall/core/internal/dependents';
import { hasOwnSection, isWrongAnswer } from '@rollcall/core/internal/faults';
import { innerTokenFix } from '@rollcall/core/internal/inner-token';
import { describeUnrevoked } from '@rollcall/core/internal/old-values';
import { countOf, formatAge } from '@rollcall/core/wording';
import { attentionReasons, type RotationStatus, routes, type SecretRow } from '@rollcall/protocol';
import { DEFAULT_STATE_DIR, namedStateDir, stateOption } from '../../config/agent-state.ts';
import { describeFailure, failureJson } from '../../failure.ts';
import { loadAgent } from '../../optional-package.ts';
import { byAgentClock } from '../../output/agent-view.ts';
import { nameWithSecret } from '../../output/dependents.ts';
import { describeInnerTokens, describeLocalInnerTokens } from '../../output/inner-tokens.ts';
import { formatIssuer } from '../../output/issuer.ts';
import { firstOf, formatFields, type View } from '../../output/page.ts';
import { summarizeRefused } from '../../output/refused-callers.ts';
import { formatReplicas } from '../../output/replicas.ts';
import { formatBrief, isEnded } from '../../output/rotation.ts';
import type { Cell } from '../../output/table.ts';
import { formatWarnOnly } from '../../output/verdict.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';
import { readRotation } from '../rotation/rotation-results.ts';

interface StatusOptions {
  readonly dir?: string;
  readonly state?: string;
}

interface Section {
  /**
   * `error` makes the command exit 1, and otherwise `attention` makes it exit 3. The other states, including `warning`,
   * do not change the exit code. `absent` means that this machine has no such hub or agent.
   */
  readonly state: 'ok' | 'warning' | 'attention' | 'error' | 'absent';
  readonly json?: object;
  readonly lines: readonly Cell[];
}

const ABSENT: Section = { state: 'absent', lines: ['not found on this machine'] };

export const statusVerb: Verb = defineVerb<StatusOptions>({
  usage: 'status',
  summary: 'Summarize the hub, running rotations and the local agent',
  details:
    'Exits 1 if the hub or agent cannot be queried. Exits 3 if it finds a failed health check, an unresponsive replica, a pending change of a host key, a paused rotation, an expired key, a problem with an issuer or the agent, a service that rejects a valid token or accepts an invalid one, a host that needs attention (unless it is only offline), or a host that has a newer version than the hub or may still accept a disabled token.',
  examples: ['rollcall status', 'rollcall status --dir ./hub --state ./agent-1'],
  options: [{ flags: '--dir <dir>', description: 'data directory of the hub, instead of --hub' }, stateOption],
  run: async (context, _args, options) => {
    const { view } = context;
    const failed = (error: unknown) => errorSection(error, view);
    const hubContext = { ...context, hub: () => context.hub(options) };
    const [hub, agent] = await Promise.all([
      readHub(hubContext).catch((error: unknown) => (isHubAbsent(error, context, options) ? ABSENT : failed(error))),
      readAgent(context, options).catch(failed),
    ]);
    if (hub === ABSENT && agent === ABSENT) {
      const hint = 'Start one, or pass its location: --dir or --hub for a hub, --state for an agent.';
      throw new RollcallError('hub_unreachable', { reason: 'found no hub or agent on this machine', hint });
    }
    const isHubUp = hub.state === 'ok' || hub.state === 'attention';
    const fleet = isHubUp
      ? { hosts: await readHosts(hubContext).catch(failed), rotations: await readRotations(hubContext).catch(failed) }
      : {};
    // A damaged secret needs attention, but does not mean that the hub cannot be queried.
    const secretsErrorSection = (error: unknown): Record<string, Section> => ({
      issuers: { ...failed(error), state: 'attention' },
    });
    const secrets = isHubUp ? await readSecrets(hubContext).catch(secretsErrorSection) : {};
    const sections = Object.entries<Section>({ hub, ...fleet, ...secrets, agent });
    const states = sections.map(([, { state }]) => state);
    // Omit absent sections in a pod, where "not found" would suggest that the other component's pod is missing.
    const isInPod = Boolean(context.io.env['ROLLCALL_HUB_POD'] || context.io.env['ROLLCALL_AGENT_POD']);
    const fields = sections
      .filter(([, section]) => !isInPod || section !== ABSENT)
      .flatMap(([name, { lines }]) => lines.map((line, at) => [at === 0 ? name : '', line] as const));
    return {
      json: Object.fromEntries(sections.map(([name, { state, json }]) => [name, { state, ...json }])),
      text: formatFields(fields, view, 0),
      exit: states.includes('error') ? 1 : states.includes('attention') ? 3 : 0,
    };
  },
});

async function readHub({ hub, view }: Context): Promise<Section> {
  const status = await hub().call(routes.hubStatus);
  const { examined, pendingPins } = await hub().call(routes.readiness);
  const problems = [
    ...status.checks.filter(({ ok }) => !ok).map(({ name, detail }) => `${name}: ${detail}`),
    ...(pendingPins === 0 ? [] : [`${countOf(pendingPins, 'pending key change')}: \`rollcall pin list\``]),
  ];
  const summary = `running on ${status.fleetAddress}, version ${status.version}, ${countOf(examined, 'host')}`;
  const { state, lines } = withProblems(summary, problems, view);
  // Every replica lags for a moment after each change, so only an unresponsive replica needs attention.
  const isAnySilent = status.replicas?.some((replica) => replica.state === 'silent') === true;
  return {
    json: { ...status, hosts: examined, pendingPins },
    state: isAnySilent ? 'attention' : state,
    lines: [
      ...lines,
      ...formatReplicas(status, view),
      ...formatWarnOnly(status, view),
      ...(status.reminders ?? []).map((text) => ({ text, paint: view.style.warn })),
    ],
  };
}

/**
 * Whether the error only means that this machine runs no hub: the default socket does not exist, and the operator
 * specified no hub. A missing hub that the operator specified is an error.
 */
function isHubAbsent(error: unknown, { global, io }: Context, { dir }: StatusOptions): boolean {
  // The container image always sets ROLLCALL_HUB, so the variable does not count in an agent's pod.
  const isNamed = Boolean(dir ?? global.hub ?? (!io.env['ROLLCALL_AGENT_POD'] && io.env['ROLLCALL_HUB']));
  return !isNamed && isRollcallError(error, 'hub_unreachable') && error.details['system'] === 'ENOENT';
}

/** How many hosts to list for each reason. */
const HOSTS_NAMED = 3;

/**
 * Lists the hosts that need attention, by reason, as the dashboard does. Hosts that are only offline (`stale`) do not
 * change the exit code, because most fleets have some.
 */
async function readHosts({ hub, view }: Context): Promise<Section> {
  const { attention } = (await hub().call(routes.fleet, { query: { limit: '0' } })).totals;
  const reasons = attentionReasons.filter((reason) => attention[reason] !== undefined);
  const lines: Cell[] = [];
  for (const reason of reasons) {
    const query = { attention: reason, limit: String(HOSTS_NAMED) };
    const { hosts, matching } = await hub().call(routes.fleet, { query });
    const more = matching > hosts.length ? ` and ${matching - hosts.length} more` : '';
    lines.push({ text: `${reason}: ${hosts.map(({ id }) => id).join(', ')}${more}`, paint: view.style.warn });
  }
  return {
    state: reasons.some((reason) => reason !== 'stale') ? 'attention' : 'ok',
    json: { attention },
    lines: lines.length === 0 ? [] : [...lines, 'details: `rollcall host list`, `rollcall host show HOST`'],
  };
}

async function readRotations(context: Context): Promise<Section> {
  const { rotations } = await context.hub().call(routes.listRotations);
  const running: RotationStatus[] = [];
  for (const { id, phase } of rotations) if (!isEnded(phase)) running.push(await readRotation(context, id));
  const lines = running.flatMap((status) => [
    formatBrief(status),
    `details: \`rollcall rotation status ${status.rotation.secret}\``,
  ]);
  return {
    state: running.some(({ rotation }) => rotation.pausedBecause !== null) ? 'attention' : 'ok',
    json: { running },
    lines: running.length === 0 ? ['none running'] : lines,
  };
}

/** Returns the sections about secrets, by section name. Omits those that have nothing to report. */
async function readSecrets({ hub, view }: Context): Promise<Record<string, Section>> {
  const { secrets } = await hub().call(routes.listSecrets);
  const issuers = describeIssuers(secrets, view);
  const callers = describeCallers(secrets, view);
  const faults = secrets.flatMap((secret) => secret.faults ?? []).filter(({ fault }) => !hasOwnSection(fault));
  const innerTokens = secrets.flatMap(({ name, innerTokens: rows = [] }) =>
    rows.filter(({ isRetired }) => isRetired).map((row) => ({ secret: name, ...row })),
  );
  const lines = warnOfInnerTokens(
    innerTokens.flatMap((row) => describeInnerTokens(row.secret, [row])),
    view,
  );
  return {
    ...(faults.length > 0 && { dependents: describeFaults(faults, view) }),
    ...(issuers && { issuers }),
    ...(callers && { callers }),
    ...describeExpiries(secrets, view),
    ...describeOldValues(secrets, view),
    ...(lines.length > 0 && { services: { state: 'ok', json: { innerTokens }, lines } }),
  };
}

/** Lists the secrets with an expiry warning. Only a secret that has already expired changes the exit code. */
function describeExpiries(secrets: readonly SecretRow[], { nowMs, style }: View): { expiry?: Section } {
  const keys = secrets.flatMap((row) => {
    const found = evaluateExpiry(row.name, row, nowMs);
    return found === undefined ? [] : { secret: row.name, ...found };
  });
  if (keys.length === 0) return {};
  const state = keys.some(({ reason }) => reason === 'expired') ? 'attention' : 'warning';
  return { expiry: { state, json: { keys }, lines: firstOf(keys, ({ text }) => [{ text, paint: style.warn }], 0) } };
}

/** Lists the old versions that an operator must still revoke in another system. */
function describeOldValues(secrets: readonly SecretRow[], { style }: View): { revoke?: Section } {
  const versions = secrets.flatMap(({ name, oldValues }) =>
    describeUnrevoked(name, oldValues).map((reminder) => ({ secret: name, ...reminder })),
  );
  if (versions.length === 0) return {};
  const lines = firstOf(versions, ({ text }) => [{ text, paint: style.warn }], 0);
  return { revoke: { state: 'warning', json: { versions }, lines } };
}

/**
 * Lists the faults of the services and stores that depend on secrets. Only a service that answers wrongly changes the
 * exit code, because a deployment or a scale-in must not fail a script that checks the status.
 */
function describeFaults(faults: NonNullable<SecretRow['faults']>, { style }: View): Section {
  const { urgent = [], other = [] } = Object.groupBy(faults, ({ fault }) =>
    isWrongAnswer(fault) ? 'urgent' : 'other',
  );
  const describe = (group: (typeof faults)[number]): Cell[] => {
    const { sentence = '', fix = '' } = describeDependent(group.first) ?? {};
    const paint = isWrongAnswer(group.fault) ? style.bad : style.warn;
    return [{ text: `${nameWithSecret(group)}. ${sentence}`, paint }, fix];
  };
  return {
    state: urgent.length > 0 ? 'attention' : 'warning',
    json: { faults },
    lines: firstOf([...urgent, ...other], describe, 0),
  };
}

/**
 * Formats the warnings about inner tokens, the fixed tokens that proxies send to their services, with the fix. They do
 * not change the exit code, because operators may choose to keep such a token.
 */
function warnOfInnerTokens(facts: readonly string[], { style }: View): Cell[] {
  return facts.length === 0 ? [] : [...facts.map((text) => ({ text, paint: style.warn })), innerTokenFix];
}

/** Lists the issuers, the agents that manage database logins and API keys. Returns `undefined` if there are none. */
function describeIssuers(secrets: readonly SecretRow[], view: View): Section | undefined {
  const issuers = secrets.flatMap((secret) => {
    const refused = summarizeRefused(secret, view);
    return secret.issuer === undefined ? [] : [{ secret: secret.name, ...secret.issuer, ...(refused && { refused }) }];
  });
  if (issuers.length === 0) return undefined;
  return {
    // Anyone who can reach a database can cause a refused login, so refusals do not change the exit code.
    state: issuers.some(({ problem }) => problem !== undefined) ? 'attention' : 'ok',
    json: { issuers },
    lines: issuers.flatMap((issuer) => [
      ...formatIssuer(issuer, view, `${issuer.secret}: `).map(([, line]) => line),
      ...(issuer.refused ? [{ text: issuer.refused, paint: view.style.warn }] : []),
    ]),
  };
}

/**
 * Lists the secrets with recently refused callers, except those that `describeIssuers` covers. Returns `undefined` if
 * there are none. Anyone with an old token can cause a refusal, so this does not change the exit code.
 */
function describeCallers(secrets: readonly SecretRow[], view: View): Section | undefined {
  const refused = secrets.flatMap((secret) => {
    const text = secret.issuer === undefined ? summarizeRefused(secret, view) : undefined;
    return text === undefined ? [] : [{ secret: secret.name, text }];
  });
  if (refused.length === 0) return undefined;
  const lines = firstOf(refused, ({ text }) => [{ text, paint: view.style.warn }], 0);
  return { state: 'warning', json: { refused }, lines };
}

/**
 * Reads the local agent's status. Returns `ABSENT` if no state directory was specified and the machine has no agent.
 */
async function readAgent({ io, view }: Context, options: StatusOptions): Promise<Section> {
  const named = namedStateDir(io, options);
  const isMissing = (error: unknown) => (error as NodeJS.ErrnoException).code === 'ENOENT';
  if (!named && (await io.files.stat(DEFAULT_STATE_DIR).then(() => false, isMissing))) return ABSENT;
  // The container image includes the default state directory, so its presence means nothing in a hub's pod.
  if (!named && io.env['ROLLCALL_HUB_POD']) return ABSENT;
  const status = await (await loadAgent(io)).readAgentStatus(named ?? DEFAULT_STATE_DIR);
  const problems = status.problems.map(({ code, hint }) => `${code}: ${hint}`);
  if (!status.hubReachable) problems.unshift('The agent cannot reach its hub.');
  const summary = `running as ${status.host}, last heartbeat ${formatAge(status.lastAnswerAt, byAgentClock(status, view).nowMs)}`;
  const { state, lines } = withProblems(summary, problems, view);
  return {
    json: status,
    state,
    lines: [...lines, ...warnOfInnerTokens(describeLocalInnerTokens(status.services), view)],
  };
}

function withProblems(summary: string, problems: readonly string[], { style }: View): Section {
  if (problems.length === 0) return { state: 'ok', lines: [{ text: summary, paint: style.good }] };
  return { state: 'attention', lines: [summary, ...problems.map((text) => ({ text, paint: style.warn }))] };
}

/** Converts an error to a section, so that it does not hide the other sections. Rethrows a `usage` error. */
function errorSection(error: unknown, { style }: View): Section {
  if (isRollcallError(error, 'usage')) throw error;
  const failure = describeFailure(error);
  return {
    state: 'error',
    json: { error: failureJson(failure) },
    lines: [{ text: `${failure.code}: ${failure.message}`, paint: style.bad }, failure.hint],
  };
}
