import { type NamedPath, withPathOf } from '@rollcall/core/internal/dependents';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { describeFinding } from '@rollcall/core/internal/plan-wording';
import { describeProblem, fillFacts } from '@rollcall/core/internal/remedies';
import { nameOf } from '@rollcall/core/wording';
import type { BlockerRow, UnverifiedRow } from '@rollcall/protocol';
import { useMemo } from 'preact/hooks';
import { useNowMs } from '../app/live.tsx';
import { Advice } from '../rotation/advice.tsx';
import { counted, listed } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';

const LISTED = 6;

interface Props {
  readonly rows: readonly (BlockerRow & UnverifiedRow)[];
  readonly secret: string;
  /** Precedes the names. */
  readonly label: string;
  readonly managedFiles?: readonly NamedPath[] | undefined;
}

/** What a plan or a rehearsal has found. No rotation is running, so there is nothing to exclude or dismiss. */
export function Findings({ rows, secret, label, managedFiles }: Props) {
  const nowMs = useNowMs();
  const groups = useMemo(() => groupBlockers(rows), [rows]);
  if (groups.length === 0) return null;
  return (
    <ul class="notices">
      {groups.slice(0, LISTED).map((group) => {
        const { accepted, names } = group;
        const text = describeFinding(group);
        const { cause, advice, remedy } = describeProblem(group, secret);
        const fill = (part: string): string => fillFacts(part, group, secret, nowMs);
        return (
          <li key={[group.code, names[0], group.address, group.userAgent, group.place].join()}>
            <Notice
              tone={accepted ? 'neutral' : remedy.kind === 'wait' ? 'busy' : 'warn'}
              title={
                <Untrusted
                  text={`${label}: ${listed(
                    names.map((name) => nameOf(withPathOf(name, managedFiles))),
                    LISTED,
                  )}`}
                />
              }
            >
              <p>{text === undefined ? <Prose text={cause} fill={fill} /> : <Untrusted text={text} />}</p>
              <p class="muted">
                {accepted ? (
                  <Untrusted text={`Accepted by ${accepted.by}: ${accepted.reason}`} />
                ) : (
                  text === undefined && <Advice kind={remedy.kind} text={advice} fill={fill} />
                )}
              </p>
            </Notice>
          </li>
        );
      })}
      {groups.length > LISTED && (
        <li class="card-foot muted">The command line lists {counted(groups.length - LISTED, 'more item')}.</li>
      )}
    </ul>
  );
}
