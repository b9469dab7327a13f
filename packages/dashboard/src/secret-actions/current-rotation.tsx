/**
 * The summary of a secret's newest rotation or rehearsal (a trial rotation that always rolls back), on the secret's
 * page.
 */
import { resultOf } from '@rollcall/core/internal/plan-wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { type Query, useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { Blockers } from '../rotation/blockers.tsx';
import { isRunning, stateOf } from '../rotation/describe-rotation.ts';
import { fewBlockers } from '../rotation/group-blockers.ts';
import { LeftBehind } from '../rotation/left-behind.tsx';
import { NextStep, ReportHint } from '../rotation/next-step.tsx';
import { Timeline } from '../rotation/timeline.tsx';
import { UnrevokedNotice } from '../rotation/unrevoked-notice.tsx';
import { VerificationNotice } from '../rotation/verification-notice.tsx';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { Card } from '../ui/card.tsx';
import { counted } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Notice } from '../ui/notice.tsx';
import { Findings } from './findings.tsx';

const LISTED_BLOCKERS = 5;

/**
 * Shows the running rotation of the secret `id` with everything that an operator needs to finish it, or else the result
 * of the last rotation or rehearsal. Renders nothing if there has been none.
 */
export function CurrentRotation({ id }: { readonly id: string }) {
  return (
    <Loaded query={useNewestRotation(id)}>
      {(status) => {
        if (status === null) return null;
        const { rotation } = status;
        return (
          <>
            <LeftBehind status={status} />
            <Refused status={status} />
            <UnrevokedNotice status={status} />
            {rotation.reason === 'rehearsal' && !isRunning(rotation) ? (
              <Rehearsed rotation={rotation} />
            ) : (
              <Rotation status={status} />
            )}
          </>
        );
      }}
    </Loaded>
  );
}

function Rotation({ status }: { readonly status: RotationStatus }) {
  const { rotation, verifyUntil, leg } = status;
  const [tone, state] = stateOf(status);
  const rest = <a href={links.rotation(rotation.id)}>open the rotation</a>;
  return (
    <Card
      title={
        rotation.reason === 'rehearsal'
          ? 'Rehearsal'
          : `Rotation to version ${rotation.to}${leg ? `, pass ${leg.number} of 2` : ''}`
      }
      aside={
        <>
          {isRunning(rotation) && verifyUntil !== null && (
            <span>
              Deadline: <Age time={verifyUntil} />
            </span>
          )}
          {rotation.reason === 'leak' && <Badge tone="bad">Leak</Badge>}
          <Badge tone={tone}>{state}</Badge>
          <a href={links.rotation(rotation.id)}>Details</a>
        </>
      }
    >
      {isRunning(rotation) && (
        <>
          <Timeline rotation={rotation} isBrief />
          <NextStep status={status} />
          <Blockers status={status} most={LISTED_BLOCKERS} rest={rest} />
          <Blockers status={status} list="unverified" prefix="Unverified: " most={LISTED_BLOCKERS} rest={rest} />
        </>
      )}
      <VerificationNotice status={status} />
      <ReportHint rotation={rotation} />
    </Card>
  );
}

function Refused({ status: { rotation, refusedCallers = [] } }: { readonly status: RotationStatus }) {
  if (refusedCallers.length === 0) return null;
  return (
    <Notice tone="bad" title={`Rejected for sending a disabled version: ${counted(refusedCallers.length, 'caller')}`}>
      <a href={links.rotation(rotation.id)}>Show the callers</a>
    </Notice>
  );
}

function Rehearsed({ rotation: { id, secret, startedAt } }: { readonly rotation: RotationRow }) {
  return (
    <Loaded query={useQuery('showRehearsal', null, { params: { id } })}>
      {(report) => (
        <Card title={`Last rehearsal: ${resultOf(report)}`} aside={<Age time={startedAt} />}>
          <Findings label="Found" rows={report.findings} secret={secret} />
          <Findings label="Unverified" rows={report.warnings ?? []} secret={secret} />
        </Card>
      )}
    </Loaded>
  );
}

/** Fetches the status of a secret's newest rotation. The data is `null` if it was never rotated or rehearsed. */
export function useNewestRotation(secret: string): Query<RotationStatus | null> {
  const query = useQuery('showRotation', 'rotations', { params: { id: secret }, query: fewBlockers });
  return query.error?.code === 'rotation_unknown' ? { data: null, reload: query.reload } : query;
}
