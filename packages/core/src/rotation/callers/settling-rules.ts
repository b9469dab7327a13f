/**
 * The rules that decide when a caller of the old version is "settled": the hub no longer expects it to send that
 * version, so it stops blocking the rotation. The first rule that applies decides. `caller-facts.ts` defines each fact.
 * `rotation status` and docs/concepts/callers.md print the names and sentences of these rules.
 *
 * A caller that is not settled becomes an unverified item (`secret-kinds/sent-token/token-items.ts`). That stops the
 * hub from advancing the rotation, but not an operator. The quiet window after the caller's last call is a separate
 * blocker, which stops both.
 */

import type { CallerFacts } from './caller-facts.ts';
import { DAY_MS, OVER_A_MONTH_MS, OVER_A_WEEK_MS } from './rhythm.ts';

export interface SettlingRule {
  /** Never changes, because scripts read it in the status. */
  readonly name: string;
  /** Says what `applies` tests, given that no earlier row applies. */
  readonly condition: string;
  readonly applies: (caller: CallerFacts) => boolean;
  /** How long the caller blocks the rotation. */
  readonly wait: Wait;
  /** How long the hub waits silently before it asks an operator to decide. If this is absent, the hub never asks. */
  readonly patience?: Wait;
  /** If set, the status shows the item `caller_ambiguous` instead of `caller_not_switched`. */
  readonly isAmbiguous?: true;
}

interface Wait {
  /** Completes the sentence "It blocks the rotation …", or for `patience`, "The hub asks you …". */
  readonly text: string;
  /** The duration, counted from the caller's last call with the old version. */
  readonly ms: (caller: CallerFacts) => number;
}

const none: Wait = { text: 'no longer', ms: () => 0 };
const untilOverdue: Wait = { text: 'until it is overdue', ms: (caller) => caller.overdueMs };
const untilItSwitches: Wait = { text: 'until it sends the new version', ms: () => Infinity };

const untilOverdueAnd = (leastMs: number): Wait => ({
  text: `until it is overdue, and for at least ${leastMs / DAY_MS} days`,
  ms: (caller) => Math.max(caller.overdueMs, leastMs),
});

/** Alternating versions prove that a second program exists. Like any forgotten job, an operator must fix it. */
const asksAfterAlternating: Wait = {
  text: 'for one quiet window, if it alternated between the versions',
  ms: (caller) => (caller.hasAlternated && caller.isRecent ? 0 : Infinity),
};

const notSwitched: SettlingRule = {
  name: 'not_switched',
  condition:
    'The program has sent the old version during this rotation, and has neither switched to the new version nor been replaced.',
  applies: () => true,
  wait: untilItSwitches,
  patience: { text: 'at once', ms: () => 0 },
};

export const settlingRules: readonly SettlingRule[] = [
  {
    name: 'ended',
    condition: 'The caller cannot call again, because its host has left the pool or its pod has terminated.',
    applies: (caller) => caller.hasEnded,
    wait: none,
  },
  {
    name: 'stopped_service',
    condition:
      'The caller is a stopped Compose service that would start with the new version. It has not sent the old version since all hosts switched.',
    // A late call shows that the service gets the old version from somewhere else.
    applies: (caller) => caller.isStoppedService && !caller.wasLate,
    wait: none,
  },

  // Rules for a caller whose last call had the new version. Removing a copy lifts only the 35-day minimum, and not the
  // whole wait, because another job may also have a copy.
  {
    name: 'alternated',
    condition:
      'The caller has alternated between the old and the new version, no copy of the old version has since been removed from its host, and the rotation is attended by an operator.',
    applies: (caller) =>
      caller.mayBeTwoPrograms && caller.hasAlternated && !caller.isCopyRemoved && !caller.isUnattended,
    // The operator who attends the rotation can end this wait.
    wait: untilOverdueAnd(OVER_A_MONTH_MS),
    patience: asksAfterAlternating,
    isAmbiguous: true,
  },
  {
    name: 'maybe_monthly_job',
    condition:
      'The caller may be two programs with the same address and name, and it is unknown how often the one with the old version runs. No copy of the old version has since been removed from its host.',
    applies: (caller) => caller.mayBeTwoPrograms && !caller.isRhythmKnown && !caller.isCopyRemoved,
    wait: untilOverdueAnd(OVER_A_MONTH_MS),
    patience: asksAfterAlternating,
    isAmbiguous: true,
  },
  {
    name: 'maybe_two_programs',
    condition:
      'The caller may be two programs with the same address and name, of which only one has switched to the new version.',
    applies: (caller) => caller.mayBeTwoPrograms,
    wait: untilOverdue,
    patience: asksAfterAlternating,
    isAmbiguous: true,
  },
  {
    name: 'switched_late',
    condition:
      'The caller calls steadily and now sends the new version, but it still sent the old version after all hosts had switched. The rotation is unattended.',
    applies: (caller) => caller.hasSwitched && caller.wasLate && caller.isSteady && caller.isUnattended,
    // The late call may have come from a job that runs beside the steady program.
    wait: untilOverdue,
  },
  {
    name: 'switched',
    condition: 'The caller has switched to the new version.',
    applies: (caller) => caller.hasSwitched,
    wait: none,
  },

  // Rules for a caller whose workload now sends the new version. The caller itself may still be a job between two runs.
  {
    name: 'restarted',
    condition:
      'The caller called steadily, never paused, and was replaced by another caller of the same program. If it sent the old version after all hosts had switched, a replacement must also have started just as it stopped.',
    applies: (caller) =>
      caller.isReplaced && caller.isSteady && !caller.hasPaused && (!caller.wasLate || caller.hasSuccessor),
    wait: { text: 'until it has missed two calls', ms: (caller) => caller.twoCallsMs },
  },
  {
    name: 'maybe_weekly_job',
    condition:
      'The caller was replaced by another caller of the same program, but it did not call steadily, and it sent the old version during this rotation.',
    applies: (caller) => caller.isReplaced && !caller.isSteady && caller.wasSeenInRotation,
    // The first run of a weekly job looks the same as a pod that lived for an hour.
    wait: untilOverdueAnd(OVER_A_WEEK_MS),
    // A late call has already appeared as a blocker that listed the caller, so the hub does not ask a second time.
    patience: {
      text: 'once it is overdue, unless it sent the old version after all hosts had switched',
      ms: (caller) => (caller.wasLate ? Infinity : caller.overdueMs),
    },
  },
  {
    name: 'replaced',
    condition: 'The caller was replaced by another caller of the same program, which sends the new version.',
    applies: (caller) => caller.isReplaced,
    wait: untilOverdue,
  },

  // Rules for a caller with no sign that it has the new version.
  {
    name: 'idle',
    condition: 'The caller sent the old version only before this rotation started, and the rotation is unattended.',
    // An attended rotation does not evaluate such a caller at all: see `findOldCallers`.
    applies: (caller) => !caller.wasSeenInRotation,
    wait: untilOverdue,
  },
  {
    name: 'next_run_awaited',
    condition:
      'The caller has not sent the old version since all hosts switched, so its next run may use the new version. The rotation is unattended.',
    applies: (caller) => !caller.wasLate && caller.isUnattended,
    wait: untilItSwitches,
    patience: { text: 'once it is overdue', ms: (caller) => caller.overdueMs },
  },
  notSwitched,
];

/** Returns the first rule that applies to the caller. The last rule, `not_switched`, always applies. */
export function findSettlingRule(caller: CallerFacts): SettlingRule {
  return settlingRules.find((rule) => rule.applies(caller)) ?? notSwitched;
}

/** Returns a rule's condition and wait as text, or `undefined` for an unknown name, such as one from a newer hub. */
export function explainSettlingRule(name: string): string | undefined {
  const rule = settlingRules.find((one) => one.name === name);
  return rule && `${rule.condition} It blocks the rotation ${rule.wait.text}.`;
}
