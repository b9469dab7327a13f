/** The parts of a secret's summary. */
import { describeSummary, type Readiness } from '@rollcall/core/internal/summary';
import { printable } from '@rollcall/core/wording';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import type { JSX } from 'preact';
import { links } from '../app/address.ts';
import { useLostAtMs, useNowMs } from '../app/live.tsx';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { Icon, type Tone } from '../ui/icon.tsx';

interface Props {
  readonly summary: SecretSummary;
}

const tones: Readonly<Record<Readiness, Tone>> = {
  ready: 'good',
  warnings: 'warn',
  waiting: 'busy',
  unverified: 'warn',
  blocked: 'bad',
  refused: 'bad',
  fixed: 'neutral',
  running: 'busy',
  unplanned: 'neutral',
  unknown: 'neutral',
};

const RECENT_PLAN_MS = 30_000;
const SHOWN_NEEDS = 3;

export function SecretAge({ summary }: Props): JSX.Element {
  const { age, overdue } = summary;
  const words = describeSummary(summary, useNowMs());
  const hint = age?.isExact === false ? 'The value may have existed before the hub stored it.' : undefined;
  return (
    <>
      <span title={hint}>{words.age}</span>
      <span class="muted">{words.limit}</span> {overdue && <Badge tone="warn">Overdue</Badge>}
    </>
  );
}

/** Links to the rotation that created the current version. Its page has all reasons. */
export function SecretVerification({ summary: { verification } }: Props): JSX.Element | null {
  if (verification === undefined) return null;
  const { rotation, verified, reasons } = verification;
  return (
    <div>
      <a href={links.rotation(rotation)} title={reasons[0] && printable(reasons[0].text)}>
        <Badge tone={verified ? 'good' : 'warn'} isPlain>
          {verified ? 'verified' : 'not verified'}
        </Badge>
      </a>
    </div>
  );
}

export function SecretReadiness({ summary }: Props): JSX.Element {
  const nowMs = useNowMs();
  const shown =
    useLostAtMs() === null
      ? summary
      : ({ ...summary, readiness: 'unknown', running: null, plannedAt: null, isOutdated: false } as const);
  const { readiness, running, plannedAt, isOutdated } = shown;
  const tone = isOutdated && readiness === 'ready' ? 'neutral' : tones[readiness];
  return (
    <>
      <Badge tone={running?.isPaused ? 'warn' : tone} isPlain>
        {describeSummary({ ...shown, isOutdated: false }, nowMs).readiness}
      </Badge>{' '}
      {running?.reason === 'leak' && <Badge tone="bad">Leak</Badge>}
      {plannedAt !== null && (isOutdated || nowMs - Date.parse(plannedAt) > RECENT_PLAN_MS) && (
        <span class="muted">
          checked <Age time={plannedAt} />
        </span>
      )}
    </>
  );
}

/** Hosts choose the names in backticks, so none of them is offered as a command. */
export function SecretNeeds({ summary: { needs } }: Props): JSX.Element {
  return (
    <ul class="needs warn">
      {needs.slice(0, SHOWN_NEEDS).map(({ text }) => (
        <li key={text}>
          <Icon name="warn" />
          <span>
            {printable(text)
              .split('`')
              .map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>))}
          </span>
        </li>
      ))}
      {needs.length > SHOWN_NEEDS && <li class="muted">and {needs.length - SHOWN_NEEDS} more</li>}
    </ul>
  );
}
