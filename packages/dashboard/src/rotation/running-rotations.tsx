import type { RotationStatus } from '@rollcall/protocol';
import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { Badge } from '../ui/badge.tsx';
import { Card, Empty } from '../ui/card.tsx';
import { formatNumber } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Blockers } from './blockers.tsx';
import { isRollback, isRunning, stateOf, titleOf } from './describe-rotation.ts';
import { fewBlockers } from './group-blockers.ts';
import { NextStep } from './next-step.tsx';
import { Timeline } from './timeline.tsx';

/** What is rotating, and the first thing that each rotation waits for. */
export function RunningRotations() {
  const query = useQuery('listRotations', 'rotations');
  return (
    <Card title="Running rotations">
      <Loaded query={query}>
        {({ rotations }) => {
          const running = rotations.filter(isRunning);
          if (running.length > 0) return running.map(({ id }) => <RunningRotation key={id} id={id} />);
          return (
            <Empty
              title="Nothing is rotating"
              text="Start a rotation on the page of a secret, or run `rollcall rotation start SECRET`"
            />
          );
        }}
      </Loaded>
    </Card>
  );
}

function RunningRotation({ id }: { readonly id: string }) {
  const query = useQuery('showRotation', 'rotations', { params: { id }, query: fewBlockers });
  return <Loaded query={query}>{(status) => <Summary status={status} />}</Loaded>;
}

function Summary({ status }: { readonly status: RotationStatus }) {
  const { rotation, blockers, progress } = status;
  const [tone, state] = stateOf(status);
  return (
    <div class="rotation-summary">
      <div class="row">
        <h3>
          <a href={links.rotation(rotation.id)}>{titleOf(rotation)}</a>
        </h3>
        <Badge tone={tone}>{state}</Badge>
        {rotation.reason === 'leak' && <Badge tone="bad">Leak</Badge>}
        {!isRollback(rotation) && (
          <span class="muted">
            {formatNumber(progress.proven)} of {formatNumber(progress.total)} switched
          </span>
        )}
      </div>
      <Timeline rotation={rotation} isBrief />
      {blockers.length > 0 && rotation.pausedBecause === null ? (
        <Blockers status={status} most={1} rest={<a href={links.rotation(rotation.id)}>open the rotation</a>} />
      ) : (
        <NextStep status={status} />
      )}
    </div>
  );
}
