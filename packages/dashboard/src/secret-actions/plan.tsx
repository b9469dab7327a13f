import { describeOutcome, describePlan } from '@rollcall/core/internal/plan-wording';
import type { PlanAnswer } from '@rollcall/protocol';
import { listed } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { Fields } from './fields.tsx';
import { Findings } from './findings.tsx';

const LISTED_NAMES = 6;

/** What `rollcall rotation plan` prints. */
export function Plan({ plan }: { readonly plan: PlanAnswer }) {
  const { secret, blockers, unverified, issuer } = plan;
  return (
    <>
      {/* The focus starts here, so that a long plan opens at its beginning. */}
      <p class="plan-outcome" tabIndex={-1} autofocus>
        {describeOutcome(plan)}
      </p>
      <Refusal plan={plan} />
      <Fields fields={describePlan(plan, (names) => listed(names, LISTED_NAMES))} />
      {issuer?.warnings?.map((warning) => (
        <Notice key={warning} tone="warn" title={<Untrusted text={warning} />} />
      ))}
      <Findings label="Would wait for" rows={blockers} secret={secret} />
      <Findings label="Unverified" rows={unverified} secret={secret} />
    </>
  );
}

export function Refusal({ plan: { refusal } }: { readonly plan: PlanAnswer }) {
  if (refusal === undefined) return null;
  return (
    <Notice tone="bad" title={<Prose text={refusal.message} />}>
      <p>{listed(refusal.hosts)}</p>
      <Prose text={refusal.hint} />
    </Notice>
  );
}
