/** Formats what a rotation would depend on. */
import { citeCommand, type Fix } from '@rollcall/core/internal/fixes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import {
  describeOutcome,
  describePlan,
  isFleetToken,
  isOfAgents,
  isOnlyHeld,
  startFixOf,
} from '@rollcall/core/internal/plan-wording';
import { serviceId } from '@rollcall/core/rotation';
import { judgePhase } from '@rollcall/core/wording';
import type { PlanAnswer } from '@rollcall/protocol';
import { formatCopies } from './copies.ts';
import { formatLikelyKey } from './declaration.ts';
import { formatIssuerNotes } from './issuer.ts';
import { firstOf, formatFields, formatNames, indented, type View, wrap } from './page.ts';
import { formatRemedies } from './remedies.ts';
import { formatAcceptances, formatWarnings } from './verdict.ts';

export function formatPlan(plan: PlanAnswer, page: View): string[] {
  const view = { ...page, managedFiles: plan.managedFiles };
  const { secret, blockers } = plan;
  const { unverified } = judgePhase(plan);
  // `--hold` reads no token.
  const seesCallers =
    !isFleetToken(plan) || plan.services.length > 0 || !plan.restarts?.some(({ front }) => front === 'hold');
  return [
    view.style.bold(`${describeOutcome(plan)} Nothing was changed.`),
    ...formatFields([...describePlan(plan, formatNames), ...formatIssuerNotes(plan, view)], view),
    ...formatLikelyKey(secret, plan, view),
    ...formatRefusal(plan, view),
    ...formatKnownCopies(plan, view),
    ...formatRemedies({ blockers, unverified, start: findStart(plan) }, secret, view),
    ...formatWarnings(plan.unverified, secret, view),
    ...formatAcceptances(plan.acceptances, view),
    ...(isOfAgents(plan) || isOnlyHeld(plan)
      ? []
      : [
          ...formatSuggestions(plan, view),
          `The rotation itself finds ${seesCallers ? 'forgotten callers and ' : ''}copies of the old token.`,
        ]),
  ];
}

/** Returns the command that starts the planned rotation, or `undefined` if one is running. */
export function findStart(plan: PlanAnswer): Fix | undefined {
  return plan.refusal?.code === 'rotation_running' ? undefined : startFixOf(plan);
}

function formatKnownCopies({ secret, copies = [] }: PlanAnswer, view: View): string[] {
  if (copies.length === 0) return [];
  return [
    view.style.warn('To fix before the rotation can finish:'),
    ...formatCopies(groupBlockers(copies), secret, view),
  ];
}

function formatRefusal({ refusal }: PlanAnswer, view: View): string[] {
  if (refusal === undefined) return [];
  const { code, message, hint, hosts } = refusal;
  const named = hosts.length === 0 ? [] : [['hosts', formatNames(hosts)] as const];
  return [
    ...wrap(`${code}: ${message}`, view.width).map(view.style.warn),
    ...formatFields([...named, ['hint', hint]], view),
  ];
}

/** Leaves the commands to the scan, which knows the unit and the files of each process. */
function formatSuggestions({ secret, services, listeningProcesses }: PlanAnswer, view: View): string[] {
  if (listeningProcesses === undefined)
    return wrap(
      `To find services, run ${citeCommand('secret scan', secret)}, and then repeat this command.`,
      view.width,
    );
  // The scan may be older than a service. Hosts report no ports of services, but the default name contains it.
  const connected = new Set(services);
  const found = listeningProcesses
    .map((one) => ({ ...one, ports: one.ports.filter((port) => !connected.has(serviceId(one.host, `port-${port}`))) }))
    .filter(({ ports }) => ports.length > 0);
  if (found.length === 0) return [];
  const groups = [...Map.groupBy(found, ({ name, ports }) => `${name} (port ${ports.join(', ')})`)];
  return [
    'The last scan found the token in these listening processes:',
    ...firstOf(groups, ([title, same]) =>
      indented(`${title} on ${formatNames(same.map(({ host }) => host))}`, view, 2).map(view.style.bold),
    ),
    ...wrap(
      `If one of them is not connected yet, ${citeCommand('secret scan', secret)} prints the command that connects it.`,
      view.width,
    ),
  ];
}
