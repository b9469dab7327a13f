/**
 * The dashboard's actions that start a rotation or a rehearsal, which is a trial rotation that always rolls back. Each
 * function takes the hub's plan, its prediction of the rotation, and returns an `Action` that describes the
 * confirmation dialog and its request.
 */
import { describeOutcome, describePlan, startOf } from '@rollcall/core/internal/plan-wording';
import { sessionMayManage } from '@rollcall/core/internal/session-changes';
import { adviseDeclaring } from '@rollcall/core/internal/summary';
import { formatSpan } from '@rollcall/core/wording';
import type { PlanAnswer } from '@rollcall/protocol';
import type { Action } from '../actions/action.ts';
import { Choice } from '../actions/choice.tsx';
import { listed } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { Fields } from './fields.tsx';
import { Findings } from './findings.tsx';

const LISTED_NAMES = 6;

/** The points at which the rotation waits for the operator. The dashboard does not offer a fully automatic rotation. */
const paces = [
  ['to_disable', 'Before disabling the old version'],
  ['off', 'Before each phase'],
] as const;

/**
 * Returns the action that shows the plan and starts the rotation. It cannot be confirmed if the hub would refuse the
 * rotation, if a dashboard session may not manage this secret, or if an operator must supply the new value.
 */
export function start(plan: PlanAnswer): Action<'startRotation'> {
  const { secret, kind, refusal } = plan;
  const needsTerminal = !sessionMayManage(secret) || kind === 'issued_by_hand';
  return {
    label: 'Start rotation',
    question: `Rotate ${secret}?`,
    effects: (
      <>
        <Plan plan={plan} />
        {needsTerminal && (
          <Notice tone="neutral" title="Only the command line can start this rotation.">
            <Prose text={`\`${startOf(plan)}\``} />
          </Notice>
        )}
      </>
    ),
    isUnavailable: needsTerminal || refusal !== undefined,
    controls: <Choice name="auto" label="Wait for me" options={paces} />,
    route: 'startRotation',
    input: (_, read) => ({ body: { secret, auto: read('auto') === 'off' ? 'off' : 'to_disable' } }),
    result: 'The rotation has started.',
  };
}

/** The times for which a rehearsal can watch for callers of the old version, instead of the whole quiet window. */
const SHORT_WATCHES_MS = [3_600_000, 600_000];

/**
 * Returns the action that starts a rehearsal. It cannot be confirmed if the hub would refuse the rotation, or if an
 * operator must create each version by hand.
 */
export function rehearse(plan: PlanAnswer): Action<'startRehearsal'> {
  const { secret, kind, refusal, duration } = plan;
  const isByHand = kind === 'issued_by_hand';
  const shorter = SHORT_WATCHES_MS.filter((ms) => ms < duration.observeMs).map(
    (ms) => [String(ms), formatSpan(ms)] as const,
  );
  return {
    label: 'Start rehearsal',
    question: `Rehearse a rotation of ${secret}?`,
    effects: isByHand ? (
      <p>This secret cannot be rehearsed, because an operator must create and revoke each version by hand.</p>
    ) : (
      <>
        <p>
          Hosts switch to a new version and back, so their programs reload or restart as in a rotation. The current
          version stays valid. The result lists what would have lost access in a real rotation.
        </p>
        {plan.destroys && <p>The issuer destroys the disabled version {plan.destroys.join(', ')} to make room.</p>}
        <Refusal plan={plan} />
        <LikelyKey plan={plan} />
      </>
    ),
    isUnavailable: isByHand || refusal !== undefined,
    controls: (
      <Choice name="watch" label="Watch for forgotten callers" options={[['', 'The whole quiet window'], ...shorter]} />
    ),
    route: 'startRehearsal',
    input: (_, read) => ({ body: { secret, ...(read('watch') !== '' && { observeMs: Number(read('watch')) }) } }),
    result: 'The rehearsal has started.',
  };
}

/** Renders the same information that `rollcall rotation plan` prints. */
function Plan({ plan }: { readonly plan: PlanAnswer }) {
  const { secret, blockers, unverified, issuer } = plan;
  return (
    <>
      {/* The focus starts here, so that a long plan opens at its beginning. */}
      <p class="plan-outcome" tabIndex={-1} autofocus>
        {describeOutcome(plan)}
      </p>
      <Refusal plan={plan} />
      <LikelyKey plan={plan} />
      <Fields fields={describePlan(plan, (names) => listed(names, LISTED_NAMES))} />
      {issuer?.warnings?.map((warning) => (
        <Notice key={warning} tone="warn" title={<Untrusted text={warning} />} />
      ))}
      <Findings label="Would wait for" rows={blockers} secret={secret} managedFiles={plan.managedFiles} />
      <Findings label="Would stop at" rows={plan.copies ?? []} secret={secret} />
      <Findings label="Unverified" rows={unverified} secret={secret} managedFiles={plan.managedFiles} />
    </>
  );
}

/** Warns that the secret looks like a signing or encryption key, although it has no declared use. */
function LikelyKey({ plan: { secret, likelyUse } }: { readonly plan: PlanAnswer }) {
  return likelyUse === undefined ? null : (
    <Notice tone="warn" title={<Prose text={adviseDeclaring(secret, likelyUse)} />} />
  );
}

function Refusal({ plan: { refusal } }: { readonly plan: PlanAnswer }) {
  if (refusal === undefined) return null;
  return (
    <Notice tone="bad" title={<Prose text={refusal.message} />}>
      <p>{listed(refusal.hosts)}</p>
      <Prose text={refusal.hint} />
    </Notice>
  );
}
