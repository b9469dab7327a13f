/**
 * `rollcall rotation`: the commands `plan`, `accept`, `list`, `status`, `watch`, `advance` and `retire`, and the list
 * of all `rotation` subcommands.
 *
 * The hub moves a secret to its next version through the phases accept, switch, observe and disable. A blocker is a
 * problem that must be fixed before a phase can finish. An unverified item is something that a phase depends on but
 * that Rollcall cannot observe, so an operator must confirm it or accept its risk.
 */

import { isDisabling } from '@rollcall/core/auth-methods';
import { RollcallError } from '@rollcall/core/errors';
import { parseExcluded, parseSecretName } from '@rollcall/core/keys';
import { isRehearsal, judgePhase, type Phase } from '@rollcall/core/rotation';
import { routes } from '@rollcall/protocol';
import { durationOption } from '../../input/time-option.ts';
import { createCopyList } from '../../legacy/old-copies.ts';
import { unverifiedOf } from '../../legacy/old-hubs.ts';
import { findStart, formatPlan } from '../../output/plan.ts';
import { formatRotation, formatRotations, formatSummary, isEnded, phaseOrder } from '../../output/rotation.ts';
import { formatUnassigned } from '../../output/scan.ts';
import { formatAcceptances, formatUnverifiedCodes, formatWarnings } from '../../output/verdict.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun, type Verb, yesOption } from '../../verb.ts';
import { exclude, pause, resume, rollback, setDeadline } from './rotation-control.ts';
import { calendar, rehearsals, rehearse } from './rotation-rehearse.ts';
import { report } from './rotation-report.ts';
import {
  chooseRotation,
  chooseRunningRotation,
  excludeOption,
  readRotation,
  withBlockers,
  withFixes,
} from './rotation-results.ts';
import { unschedule } from './rotation-schedule.ts';
import { start } from './rotation-start.ts';
import { followPasses, hasReached, watchRotation } from './watch-rotation.ts';

/** `rollcall rotation plan`: shows what a rotation would depend on, without changing anything. */
export const plan: Verb = defineVerb<{ readonly batch?: string }>({
  usage: 'plan <secret>',
  summary: 'Show what a rotation would depend on',
  details:
    'Runs the same checks as `rollcall rotation start`, but changes nothing. Lists the programs that check the secret and those that send it, what Rollcall cannot verify, and how long the rotation would take.',
  examples: ['rollcall rotation plan fleet-token', 'rollcall rotation plan authority'],
  options: [{ flags: '--batch <n>', description: 'estimate the duration if this many hosts switch at a time' }],
  run: async (context, [name = ''], { batch }) => {
    const query = batch === undefined ? {} : { batch: String(wholeNumber('--batch', batch, 1)) };
    const params = { name: isDisabling(name) ? name : parseSecretName(name) };
    const answer = await context.hub().call(routes.planRotation, { params, query });
    return { json: withFixes(answer, answer.secret, findStart(answer)), text: formatPlan(answer, context.view) };
  },
});

/** `rollcall rotation accept`: records or withdraws an operator's acceptance of unverified items. */
export const accept: Verb = defineVerb<{
  readonly reason: string;
  readonly for?: readonly string[];
  readonly undo?: boolean;
}>({
  usage: 'accept <secret> <code> [who...]',
  summary: 'Accept the risk of unverified items in all rotations of a secret',
  details:
    'An unverified item is something that a rotation depends on, but that Rollcall cannot observe. Accepted items no longer stop a rotation from advancing automatically. The command accepts the items that you specify, or otherwise all items that currently have this code. With --for, it also covers hosts and items that appear later. Specify a token file or service as HOST/NAME, and a program by its address. To accept only the last call of one caller, specify it as "ADDRESS USER-AGENT at TIME", as `rollcall rotation status` prints it. `rollcall rotation plan SECRET` lists what is accepted.',
  examples: [
    'rollcall rotation accept api log_truncated --for pool:web --reason logrotate',
    'rollcall rotation accept fleet-token caller_unseen caller:ci --reason hook',
    "rollcall rotation accept fleet-token no_service --undo --reason 'new API'",
  ],
  options: [
    { flags: '--reason <text>', description: 'reason to show in the status and the audit log', required: true },
    {
      flags: '--for <scope...>',
      description:
        'accept current and future items in this scope: all, service:NAME, pool:NAME[/SERVICE], HOST[/SERVICE], caller:NAME or verifier:NAME',
    },
    { flags: '--undo', description: 'withdraw the acceptance, so that rotations ask about these items again' },
  ],
  run: async (context, [name = '', code = '', ...who], { reason, for: scopes, undo = false }) => {
    if (scopes !== undefined && who.length > 0)
      throw usageError('specify the names either as arguments or after --for, but not both');
    if (reason.trim() === '') throw usageError('--reason must not be empty');
    const params = { name: parseSecretName(name) };
    const body = { code, who: [...(scopes ?? who)], reason, undo, ...(scopes && { inAdvance: true }) };
    const answer = await context.hub().call(routes.acceptUnverified, { params, body });
    const result = `Rotations of ${params.name} ${undo ? 'ask about these items again' : 'no longer stop for these items'}.`;
    return { json: answer, text: [result, ...formatAcceptances(answer.acceptances, context.view)] };
  },
});

interface WatchOptions {
  readonly timeout?: string;
  readonly until?: Phase;
}

interface RetireOptions {
  readonly now?: boolean;
  readonly exclude?: readonly string[];
  readonly yes?: boolean;
}

const list = defineVerb({
  usage: 'list',
  summary: 'List rotations, newest first',
  examples: ['rollcall rotation list'],
  run: async (context) => {
    const answer = await context.hub().call(routes.listRotations);
    return { json: answer, text: formatRotations(answer.rotations, context.view) };
  },
});

const status = defineVerb<{ readonly verbose?: boolean }>({
  usage: 'status [rotation]',
  summary: 'Show what a rotation needs from you',
  details: 'Specify a rotation id or a secret name. Defaults to the running rotation.',
  examples: ['rollcall rotation status', "rollcall rotation status master --json | jq '.blockers'"],
  options: [{ flags: '--verbose', description: 'also show the evidence, and the waits that need no action from you' }],
  run: async (context, [id], { verbose: isVerbose = false }) => {
    const answer = await readRotation(context, await chooseRotation(context, 'status', id));
    const { view, global } = context;
    const copies = global.json === true ? [] : await createCopyList(context)(answer);
    return {
      json: withFixes(answer, answer.rotation.secret),
      text: isVerbose ? formatRotation(answer, view, { isVerbose, copies }) : formatSummary(answer, view, copies),
    };
  },
});

const watch = defineVerb<WatchOptions>({
  usage: 'watch [rotation]',
  summary: 'Follow a rotation until it is done',
  details: 'Defaults to the running rotation. Exits 3 on a timeout or if the rotation ends early.',
  examples: ['rollcall rotation watch', 'rollcall rotation watch master --until disable --timeout 15m'],
  options: [
    {
      flags: '--until <phase>',
      description: 'stop watching at this phase (default: done)',
      choices: phaseOrder.slice(1),
    },
    { flags: '--timeout <duration>', description: 'stop watching after this time' },
  ],
  run: async (context, [id], { until, timeout }) => {
    const timeoutMs = timeout === undefined ? undefined : durationOption('--timeout', timeout);
    const chosen = await chooseRotation(context, 'watch', id);
    const read = followPasses((target) => readRotation(context, target), chosen, until ?? 'done');
    return watchRotation(context, { read, isReached: (shown) => hasReached(shown, until ?? 'done'), timeoutMs });
  },
});

interface AdvanceOptions {
  readonly from?: Phase;
  readonly yes?: boolean;
}

const advance = defineVerb<AdvanceOptions>({
  usage: 'advance [rotation]',
  summary: 'Move a rotation to its next phase',
  details:
    'Defaults to the only running rotation. Exits 3 and lists the blockers if there are any. Asks for confirmation if the phase depends on anything that Rollcall cannot verify.',
  examples: ['rollcall rotation advance', 'rollcall rotation advance fleet-token --from switch'],
  options: [
    {
      flags: '--from <phase>',
      description: 'advance only if the rotation is in this phase',
      choices: [...phaseOrder.slice(0, -1), 'reverting', 'withdrawing'],
    },
    yesOption,
  ],
  run: async (context, [named], options) => {
    const id = await chooseRunningRotation(context, named);
    return withBlockers(context, id, async () => {
      // Only the hub checks the master key, so nothing about it is unverified.
      const from = id === 'master' ? options.from : await confirmAdvance(context, id, options);
      const body = from === undefined ? {} : { from };
      const answer = await context.hub().call(routes.advanceRotation, { params: { id }, body });
      return { json: answer, text: formatSummary(answer, context.view, [], { isBrief: true }) };
    });
  },
});

/**
 * Asks the operator for confirmation if the current phase has unverified items. Returns the phase to send as the
 * request's `from`, so that the confirmation cannot finish a later phase. Throws `phase_blocked` if the phase has
 * blockers and might need a confirmation once they clear, and throws like `context.confirm` if the operator does not
 * confirm.
 */
async function confirmAdvance(context: Context, id: string, options: AdvanceOptions): Promise<Phase> {
  const status = await readRotation(context, id);
  const { rotation, blockers } = status;
  const { secret, from, phase } = rotation;
  const expected = options.from ?? phase;
  // In these cases the hub refuses to advance and explains why, so there is nothing to ask.
  if (isRehearsal(rotation) || isEnded(phase) || phase !== expected || rotation.pausedBecause !== null) return expected;
  // Refuse here instead of leaving it to the hub. The last blocker could clear before the request arrives, and the
  // phase would then finish without the operator's confirmation.
  if (blockers.length > 0 && (phase === 'observe' || status.unverified !== undefined))
    throw new RollcallError('phase_blocked', { blockers: [...new Set(blockers.map(({ who }) => who))] });
  for (const line of formatUnassigned(secret, status.unassignedHosts, context.view).slice(1)) context.progress(line);
  for (const line of formatWarnings(status.unverified, secret, context.view)) context.progress(line);
  const risks = formatUnverifiedCodes(
    judgePhase({ blockers, unverified: unverifiedOf(status) }).unverified,
    secret,
    context.view,
  );
  if (risks.length === 0) return phase;
  for (const line of risks) context.progress(line);
  const step =
    phase === 'observe'
      ? `Disable version ${from} of ${secret}`
      : `Finish the ${phase} phase although these items are unverified`;
  await context.confirm(`${step}?`, options);
  return phase;
}

const retire = defineVerb<RetireOptions>({
  usage: 'retire [rotation]',
  summary: 'Permanently destroy the old version of the master key',
  details: 'You can omit `master`. Exits 3 and lists the blockers if there are any.',
  examples: ['rollcall rotation retire', 'rollcall rotation retire master --now --exclude agent-9 --yes'],
  options: [
    { flags: '--now', description: 'retire before the deadline, unless that locks out a host' },
    excludeOption,
    yesOption,
  ],
  run: async (context, [id = 'master'], options) => {
    const { now = false, exclude = [] } = options;
    const body = { now, exclude: exclude.map(parseExcluded) };
    const effect = now ? 'Callers that still send it will be rejected.' : 'This destroys its value.';
    await context.confirm(`Retire the old version of ${id}? ${effect}`, options);
    return withBlockers(context, id, async () => {
      const answer = await context.hub().call(routes.retireRotation, { params: { id }, body });
      return {
        json: answer,
        text: [
          `Version ${answer.rotation.from} of ${answer.rotation.secret} is retired.`,
          ...formatRotation(answer, context.view),
        ],
      };
    });
  },
});

export const rotationNoun: Noun = {
  verbs: [
    plan,
    start,
    list,
    status,
    watch,
    report,
    advance,
    accept,
    pause,
    resume,
    exclude,
    rollback,
    setDeadline,
    retire,
    rehearse,
    rehearsals,
    calendar,
    unschedule,
  ],
};
