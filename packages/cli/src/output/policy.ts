/** Formats the policy of a secret, and what it means for a running rotation. */

import { formatCommand } from '@rollcall/core/internal/fixes';
import { describePolicy } from '@rollcall/core/internal/plan-wording';
import { AUTHORITY, isRehearsal } from '@rollcall/core/rotation';
import { formatClock, printable } from '@rollcall/core/wording';
import type { PlanAnswer, RotationStatus } from '@rollcall/protocol';
import type { PolicyAnswer } from '@rollcall/protocol/internal/policy';
import { outlookOf } from '../legacy/old-hubs.ts';
import { formatFields, type View, wrap } from './page.ts';
import { formatRemedies } from './remedies.ts';
import { formatNextStep, formatWarnings } from './verdict.ts';

export function formatPolicy(answer: PolicyAnswer, view: View): string[] {
  return [
    view.style.bold(`Policy of ${printable(answer.secret)}`),
    ...formatFields(describePolicy(answer, view.nowMs), view),
  ];
}

export function formatUnattendedHint(secret: string): string[] {
  return [
    'To let rotations finish without an operator, based only on agents’ reports:',
    `  ${formatCommand('secret policy', printable(secret), '--unattended')}`,
  ];
}

/** For a running rotation: what its policy makes it wait for, or else the operator's next step. */
export function formatOutlook(status: RotationStatus, view: View): string[] {
  const { rotation, advancesAutomatically, policy = {} } = status;
  const secret = printable(rotation.secret);
  const phase = printable(rotation.phase);
  if (policy.isUnreadable)
    return ['The policy of this secret is damaged. See:', `  ${formatCommand('secret policy', secret)}`];
  if (policy.heldUntil !== undefined) {
    const until = formatClock(policy.heldUntil);
    return [
      ...wrap(`The hub waits for the allowed hours, until ${until}.`, view.width),
      'To continue now:',
      phase === 'switch'
        ? `  ${formatCommand('secret policy', secret, '--unset', 'allowed-hours')}`
        : `  ${formatCommand('rotation advance', secret, '--from', phase)}`,
    ];
  }
  const step = formatNextStep(status, view);
  if (policy.unattended || rotation.terms === undefined || secret === AUTHORITY || isRehearsal(rotation)) return step;
  const wouldHelp =
    rotation.terms.auto === 'all'
      ? outlookOf(status) === 'ready' && advancesAutomatically === false
      : policy.isScheduled && rotation.terms.auto !== 'off' && ['accept', 'switch', 'observe'].includes(phase);
  return wouldHelp ? [...step, ...formatUnattendedHint(secret)] : step;
}

/** What a plan says about rotations with nobody present. */
export function formatStops(plan: PlanAnswer | undefined, view: View): string[] {
  if (plan === undefined) return [];
  // An item about a caller belongs to the running rotation only.
  const open = plan.unverified.filter(({ accepted, address }) => accepted === undefined && address === undefined);
  if (open.length === 0) return formatWarnings(plan.unverified, plan.secret, view);
  return [
    'Each rotation will stop until you fix or accept these items.',
    ...formatRemedies({ unverified: open }, plan.secret, view),
  ];
}
