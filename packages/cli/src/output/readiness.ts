/** Readiness: whether every host uses the current version, whether the old one can be retired, and what is wrong. */
import { countOf, formatInstant } from '@rollcall/core/wording';
import type { ReadinessAnswer } from '@rollcall/protocol';
import { formatFields, type View } from './page.ts';
import { formatProblems, type Problem } from './problems.ts';

/** Counters and their labels. All are zero in a healthy fleet. */
const counters = [
  ['hostsNotProvenOnCurrent', 'not using the current version'],
  ['hostsUnattributed', 'not seen with any version'],
  ['hostsWithoutUsablePin', 'without a pinned key'],
  ['hostsUnusableKey', 'with an invalid key'],
  ['hostsHoldingMaster', 'storing the master key'],
  ['pendingPins', 'pending key changes'],
] as const;

export function formatReadiness(answer: ReadinessAnswer, view: View): string[] {
  const { style } = view;
  const verdict = answer.ready
    ? style.good('READY')
    : `${style.bad('NOT READY')}: ${answer.examined === 0 ? 'no hosts are registered' : countOf(answer.problems.length, 'problem')}`;
  return [
    verdict,
    ...formatFields(
      [
        ['examined', countOf(answer.examined, 'host')],
        ...counters.map(([field, label]) => {
          const n = answer[field];
          return [label, n === 0 ? '0' : { text: String(n), paint: style.warn }] as const;
        }),
        ...Object.keys(answer.safeToRetire).map(
          (secret) => [`retire the old ${secret}`, verdictOn(answer, secret)] as const,
        ),
        [
          'old version accepted until',
          answer.previousVerifiesUntil === null
            ? 'there is no old version'
            : formatInstant(answer.previousVerifiesUntil, view.nowMs),
        ],
      ],
      view,
    ),
    ...(answer.problems.length === 0 ? [] : ['', 'Problems:']),
    ...formatProblems(answer.problems.map(toProblem), 'master', view),
  ];
}

function verdictOn(answer: ReadinessAnswer, secret: string): string {
  if (answer.safeToRetire[secret] === true) return 'safe';
  if (answer.retireNow[secret] === true) return 'possible now: `rollcall rotation retire --now`';
  return answer.previousVerifiesUntil === null ? 'nothing to retire' : 'not yet';
}

/** A problem without hosts concerns the hub itself. */
function toProblem({ hosts, ...problem }: ReadinessAnswer['problems'][number]): Problem {
  return { ...problem, names: hosts.length === 0 ? ['hub'] : hosts };
}
