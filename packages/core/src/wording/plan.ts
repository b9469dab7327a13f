/**
 * Describes the plan of a rotation in words, for the command line and the dashboard. A plan is the hub's prediction of
 * a rotation that would start now: who uses the secret, what restarts, what would block it, and how long it takes. The
 * file also describes the results of a rehearsal, a trial rotation that always rolls back.
 */

import { runRows } from '../error-rows/run.ts';
import { formatText } from '../remedies/fill.ts';
import { type Fix, formatFix } from '../remedies/fix.ts';
import type { WrapperNotes } from '../run/port-claims.ts';
import type { FormatRisk } from '../secret-kinds/next-value.ts';
import { chooseProfile, findProfileNamed } from '../secret-kinds/profiles.ts';
import { evaluatePlan } from '../summary/summary.ts';
import { formatSpan } from './age.ts';
import { describePlannedCutover, type PlannedCutover } from './cutover.ts';
import { adviseFormat } from './format-change.ts';
import { REVOKED_JWTS } from './jwt.ts';
import { type NamedPath, withPathOf } from './managed-file.ts';
import { countOf } from './phrases.ts';
import { describeRefusals, describeRestart, type PlannedRestart } from './plan-restarts.ts';
import { printable } from './printable.ts';
import { nameOf, type Problem } from './problem.ts';
import { readinessWords } from './summary.ts';
import { describeUnconnectedCallers, type ShownCaller } from './unconnected-callers.ts';

/** The hub's plan for a rotation. `planAnswer` in the protocol package describes the fields. */
export interface Plan {
  readonly secret: string;
  readonly kind?: string;
  readonly formatChange?: { readonly to: string; readonly canKeep: boolean };
  readonly formatRisk?: FormatRisk;
  readonly hasExpiry?: boolean;
  readonly refusal?: object;
  readonly destroys?: readonly number[];
  readonly issuer?: { readonly kind?: string; readonly warnings?: readonly string[] };
  readonly originalLogin?: { readonly name: string; readonly returns: boolean; readonly legs: number };
  readonly services: readonly string[];
  readonly wrapped?: readonly (WrapperNotes & { readonly who: string })[];
  readonly assumedSigners?: readonly string[];
  readonly listeners: readonly string[];
  readonly senders: readonly string[];
  readonly assumedSenders: readonly string[];
  readonly managedFiles?: readonly NamedPath[];
  readonly callers: readonly { readonly userAgent: string; readonly address: string }[];
  readonly unconnectedCallers?: readonly ShownCaller[];
  readonly reencrypts?: readonly string[];
  readonly restarts?: readonly PlannedRestart[];
  readonly cutover?: PlannedCutover;
  readonly blockers: readonly { readonly code: string }[];
  readonly copies?: readonly object[];
  readonly isSelfReported?: boolean;
  readonly unverified: readonly { readonly code: string }[];
  readonly duration: {
    readonly batch: number;
    readonly largestBatch?: number;
    readonly switchMs: number;
    readonly observeMs: number;
    readonly quietMs?: number;
  };
}

/** Returns one sentence that says whether a rotation of the secret is ready to start. */
export function describeOutcome(plan: Plan): string {
  const readiness = evaluatePlan(plan);
  if (readiness === 'fixed') return `${printable(plan.secret)} is a fixed value, and is never rotated.`;
  const warnings = countOf(plan.issuer?.warnings?.length ?? 0, 'warning');
  const but =
    plan.copies?.length && ['ready', 'warnings'].includes(readiness) ? ', but the last scan found copies' : '';
  return `A rotation of ${printable(plan.secret)} ${readinessWords[readiness].replace('warnings', warnings)}${but}.`;
}

/**
 * Returns whether the plan is for a credential that only Rollcall uses: the master key, the certificate authority or an
 * auth method.
 */
export function isOfAgents({ secret, kind }: Plan): boolean {
  return secret === 'master' || kind === 'authority' || kind === 'auth_method';
}

/** Returns whether programs use the secret without sending it to each other, as with a signing or encryption key. */
export function isOnlyHeld({ kind }: Plan): boolean {
  return findProfileNamed(kind)?.isSent === false;
}

/** Returns whether the secret is a token that the hub generates, and that programs send to the fleet's own services. */
export function isFleetToken({ kind }: Plan): boolean {
  const profile = findProfileNamed(kind);
  return profile?.isSent === true && profile.source === 'hub';
}

/**
 * Returns the plan as rows of a label and a text, without the rows whose text is empty. A row with an empty label
 * continues the previous row. `formatNames` joins a list of names for display. The texts contain untrusted names from
 * hosts and callers.
 */
export function describePlan(
  plan: Plan,
  formatNames: (names: readonly string[]) => string,
): (readonly [label: string, text: string])[] {
  const {
    destroys = [],
    wrapped = [],
    assumedSigners = [],
    services,
    listeners,
    senders,
    assumedSenders,
    callers,
    managedFiles,
  } = plan;
  const list = (names: readonly string[]): string =>
    formatNames(names.map((id) => nameOf(withPathOf(id, managedFiles))));
  const restarts = (plan.restarts ?? []).map((one) => ({ ...one, service: withPathOf(one.service, managedFiles) }));
  const roles = [
    ['checked by', list(isOfAgents(plan) ? listeners : services) || 'no service that Rollcall knows'],
    ['', isOfAgents(plan) ? '' : `Rollcall’s own listeners: ${list(listeners)}`],
    ['sent by', list(senders) || 'no host or caller'],
    ['', assumedSenders.length === 0 ? '' : `assumed to only send: ${list(assumedSenders)}`],
    ['callers seen', formatNames(callers.map(({ userAgent, address }) => `${userAgent || 'a program'} at ${address}`))],
  ] as const;
  const holders = [
    ['used by', list(senders) || 'no host'],
    ['', assumedSigners.length === 0 ? '' : `assumed to only sign: ${list(assumedSigners)}`],
    ['checked by', list(wrapped.map(({ who }) => who))],
  ] as const;
  const fields = [
    ...(isOnlyHeld(plan) ? holders : roles),
    ...labeled('warning', describeUnconnectedCallers(plan.unconnectedCallers ?? [], formatNames)),
    ['re-encrypts', plan.reencrypts?.length ? `only the data of ${list(plan.reencrypts)}` : ''],
    ...labeled('cutover', plan.cutover ? describePlannedCutover(plan.cutover, list) : []),
    ...labeled('restarts', restarts.flatMap(describeRestart)),
    ...labeled('refused', isFleetToken(plan) ? describeRefusals(restarts, plan.duration.switchMs) : []),
    ...describeWrappers(plan, list),
    ['login', describeLogin(plan)],
    ['', plan.originalLogin?.legs === 2 && plan.issuer?.kind === 'postgres' ? SECOND_PASS : ''],
    ['duration', `${plan.originalLogin?.legs === 2 ? 'for each pass, ' : ''}${describeDuration(plan)}`],
    [
      'destroys',
      destroys.length === 0 ? '' : `the disabled version ${destroys.join(', ')}, to make room for the new one`,
    ],
    [plan.formatRisk ? 'warning' : 'next value', describeFormatChange(plan)],
    ['to start', describeStart(plan)],
    ['to finish', plan.isSelfReported ? describeSelfReported(plan) : ''],
  ] as const;
  return fields.filter(([, text]) => text !== '');
}

function describeSelfReported({ secret }: Plan): string {
  const command = formatFix({ command: 'secret policy', args: [secret, '--unattended'] });
  return `waits for an operator, even with --auto all. To let it finish based on the agents’ probes: \`${command}\``;
}

function describeFormatChange({ secret, formatChange, formatRisk }: Plan): string {
  if (formatRisk !== undefined) return adviseFormat(secret, formatRisk);
  if (formatChange === undefined) return '';
  const { to, canKeep } = formatChange;
  const command = `rollcall secret declare ${secret} --format ${canKeep ? 'keep' : 'FORMAT'}`;
  return `${to === 'rcf' ? 'rcf_…' : to}, which differs from the current format. If programs need a particular format: \`${command}\``;
}

/** Returns one row per text, with the label on the first row only. */
function labeled(label: string, texts: readonly string[]): (readonly [string, string])[] {
  return texts.map((text, at) => [at === 0 ? label : '', text]);
}

function describeWrappers({ wrapped = [] }: Plan, list: (names: readonly string[]) => string): [string, string][] {
  const say = (note: keyof WrapperNotes, text: string): string => {
    const names = wrapped.filter((one) => one[note]).map(({ who }) => who);
    return names.length === 0 ? '' : `${list(names)}: ${text}`;
  };
  return [
    ['other logins', say('hasOtherLogins', OTHER_LOGINS)],
    [
      'warning',
      say('refusesOthers', `${runRows.run_others_refused[2]} ${formatText(runRows.run_others_refused[3].text)}`),
    ],
    ['warning', say('signsJwts', REVOKED_JWTS)],
  ];
}

const OTHER_LOGINS =
  'the program also checks credentials of its own. Those that it derives from this secret stop working when it restarts. If it then rejects such callers, the rotation stops unless you accept the risk callers_dropped';

const SECOND_PASS =
  'the second pass starts automatically with `--auto all`, an unattended policy or the issuer setting `alternate: false`. Otherwise programs stay on the second login until the next rotation';

function describeLogin({ originalLogin }: Plan): string {
  if (originalLogin === undefined) return '';
  const { name, returns, legs } = originalLogin;
  if (!returns)
    return `alternates between two logins. To finish each rotation on ${name}, give the issuer the setting \`alternate: false\`, and restart its agent`;
  return legs === 1
    ? `back to ${name} with a new password`
    : `two passes: to a temporary login, then back to ${name} with a new password`;
}

/** Returns whether an operator must supply the new value for this kind of secret. */
function needsValue(kind: Plan['kind']): boolean {
  return findProfileNamed(kind)?.source === 'operator';
}

/** Returns the command that starts the rotation of a plan. */
export function startFixOf({ kind, secret, hasExpiry }: Plan): Fix {
  if (kind === 'authority') return { command: 'authority rotate', args: ['FILE'], needsPerson: true };
  if (kind === 'auth_method') return { command: 'disable', args: [secret.replace('auth-method:', '')] };
  if (!needsValue(kind)) return { command: 'rotation start', args: [secret] };
  const expiry = hasExpiry ? ['--expires', 'DATE'] : [];
  return { command: 'rotation start', args: [secret, '--value-file', 'FILE', ...expiry], needsPerson: true };
}

/** Returns the command that starts the rotation of a plan, as a command line. */
export function startOf(plan: Plan): string {
  return formatFix(startFixOf(plan));
}

/** Returns how to start the rotation, or the empty string if `rollcall rotation start SECRET` is enough. */
function describeStart(plan: Plan): string {
  const { kind } = plan;
  if (needsValue(kind)) return `create the new version, and run \`${startOf(plan)}\``;
  if (kind === 'authority') return 'run `rollcall authority request`, and sign the request with the root key';
  return kind === 'auth_method' ? `run \`${startOf(plan)}\`` : '';
}

function describeDuration({
  secret,
  kind,
  duration: { batch, largestBatch = batch, switchMs, observeMs, quietMs },
}: Plan): string {
  const { source, words } = findProfileNamed(kind) ?? chooseProfile({});
  if (source === 'nobody') return '';
  const pace =
    largestBatch > batch ? `batches grow to ${countOf(largestBatch, 'host')}` : `${countOf(batch, 'host')} at a time`;
  const wait =
    secret === 'master' ? `the grace period of ${formatWindow(observeMs)}` : words.wait(formatWindow(observeMs));
  const quiet =
    quietMs === undefined ? '' : `, and a quiet window of ${formatWindow(quietMs)} after the last old signature`;
  return `about ${formatSpan(Math.max(switchMs, 1_000))} to switch (${pace}), then ${wait}${quiet}`;
}

const DAY_MS = 86_400_000;

/**
 * Formats a waiting time. Above one day, it uses hours unless the time is a whole number of days, because the default
 * quiet window of 50 hours would otherwise be rounded down.
 */
function formatWindow(ms: number): string {
  return ms > DAY_MS && ms % DAY_MS !== 0 ? `${Math.ceil((24 * ms) / DAY_MS)} h` : formatSpan(ms);
}

/** Returns the result of a rehearsal in words, such as "passed" or "2 findings". A `null` outcome means running. */
export function resultOf({ outcome, found }: { readonly outcome: string | null; readonly found: number }): string {
  if (outcome === 'completed') return found === 0 ? 'passed' : countOf(found, 'finding');
  const result = printable(outcome ?? 'running');
  return found === 0 ? result : `${result}, ${countOf(found, 'finding')}`;
}

/**
 * Returns the text for a caller that sent the old version during a rehearsal. It replaces the usual text, which says
 * when the phase can finish. Returns `undefined` for other findings, which keep their usual text.
 */
export function describeFinding({ code, userAgent, address, version }: Problem): string | undefined {
  if (code !== 'old_version_used') return undefined;
  const caller = `${userAgent || 'A program'} at ${address}`;
  return printable(`${caller} still sent version ${version}, and would have been cut off. Make it read a token file.`);
}
