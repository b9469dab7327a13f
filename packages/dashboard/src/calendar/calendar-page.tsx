/**
 * The dashboard's calendar, which lists the scheduled rotations and rehearsals. A rehearsal is a trial rotation that
 * always rolls back.
 */
import {
  bySoonest,
  describeDelay,
  describeStops,
  nameSchedule,
  nameScheduleState,
  type ScheduleStateWord,
} from '@rollcall/core/internal/schedule-wording';
import type { RotationScheduleRow } from '@rollcall/protocol';
import type { JSX } from 'preact';
import { useQuery } from '../api/use-query.ts';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { Empty } from '../ui/card.tsx';
import { formatUtc } from '../ui/format.ts';
import type { Tone } from '../ui/icon.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { SecretLink } from '../ui/secret-link.tsx';
import { Table } from '../ui/table.tsx';

/** A schedule, with `kind` as the label that says whether it starts rotations or rehearsals. */
type Run = RotationScheduleRow & { readonly kind: string };

const states: Readonly<Record<ScheduleStateWord, readonly [Tone, string]>> = {
  overdue: ['bad', 'Overdue'],
  running: ['busy', 'Running'],
  scheduled: ['neutral', 'Scheduled'],
};

/** Shows all schedules in one table, with the overdue ones first and the others by due time. */
export function CalendarPage(): JSX.Element {
  const query = useQuery('listSchedules', 'rotations');
  return (
    <Page title="Calendar" subtitle="Scheduled rotations and rehearsals. Overdue ones come first.">
      <div class="card">
        <Loaded query={query}>
          {({ schedules, rotations = [] }) => (
            <Runs
              runs={[
                ...rotations.map((row) => ({ ...row, kind: 'Rotation' })),
                ...schedules.map((row) => ({ ...row, kind: 'Rehearsal' })),
              ]}
            />
          )}
        </Loaded>
      </div>
    </Page>
  );
}

function Runs({ runs }: { readonly runs: readonly Run[] }): JSX.Element {
  if (runs.length === 0)
    return (
      <Empty
        title="No schedules"
        text="Set a policy on a secret’s page, or run `rollcall secret policy SECRET --every 30d`."
      />
    );
  return (
    <Table
      label="Calendar"
      rows={runs.toSorted(
        (a, b) => Number(b.outlived ?? b.overdue) - Number(a.outlived ?? a.overdue) || bySoonest(a, b),
      )}
      keyOf={({ kind, secret }) => `${kind} ${secret}`}
      columns={{
        Secret: ({ secret }) => <SecretLink name={secret} />,
        Due: ({ due }) =>
          due === null ? (
            '-'
          ) : (
            <>
              <Age time={due} />
              <p class="muted">{formatUtc(Date.parse(due)).slice(0, -3)} UTC</p>
            </>
          ),
        Kind: ({ kind }) => kind,
        Schedule: showSchedule,
        State: showState,
      }}
    />
  );
}

function showSchedule(run: Run): JSX.Element {
  const zone = run.cron?.startsWith('@every') === false ? ` (${run.timeZone ?? 'UTC'})` : '';
  const [stop] = describeStops(run);
  return (
    <>
      <Untrusted text={nameSchedule(run) + zone} />
      {stop && <p class="muted">{stop}</p>}
    </>
  );
}

function showState(run: Run): JSX.Element {
  const [tone, label] = states[nameScheduleState(run)];
  return (
    <>
      <Badge tone={tone} isPlain>
        {label}
      </Badge>
      {describeDelay(run).map((line) => (
        <p key={line}>
          <Prose text={line} />
        </p>
      ))}
    </>
  );
}
