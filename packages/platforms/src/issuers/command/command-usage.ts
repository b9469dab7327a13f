/** Finds the new uses in a command's answers, and decides what they prove. */
import { hash } from 'node:crypto';
import { compareCounters, expectOwn, type Tally } from '../../counters.ts';
import type { Issuer, UsageCursor, Use } from '../../issuer.ts';
import { type Answer, counterKeyOf, type ListedUse, parseUsageAnswer, type UsageAnswer } from './usage-answer.ts';

interface CommandUsage extends Required<Pick<Issuer, 'usage' | 'warn'>> {
  /** Takes `countedAs` from an answer to `test`. */
  recordTest(value: string, countedAs: unknown): void;
}

interface VersionAnswer extends UsageAnswer {
  readonly version: number;
  /** The counters that the command's own tests have increased. */
  readonly own: readonly string[];
}

const UNSTATED =
  'The command does not state whether its usage data includes short connections, so Rollcall assumes that it does. In the response to `usage`, add "coverage": "all" if it does, or "coverage": "open" if it includes only open connections. See docs/reference/issuers.md.';

export function createCommandUsage(ask: (value: string) => Promise<Answer>, requiresCoverage: boolean): CommandUsage {
  const tests = new Map<string, string[]>();
  const isUnstated = (answer: UsageAnswer | undefined): boolean =>
    answer !== undefined && answer.isComplete === undefined;
  let wasUnstated = true;

  return {
    recordTest(value, countedAs) {
      if (countedAs === undefined || countedAs === null) return;
      if (typeof countedAs !== 'object') throw new Error('"countedAs" must be an object with "address" and "program"');
      tests.set(value, [...(tests.get(value) ?? []), counterKeyOf(countedAs as Answer)]);
    },

    // Asks again, so that the next plan shows the effect of an edit.
    warn: async (current) =>
      !requiresCoverage && wasUnstated && isUnstated(parseUsageAnswer(await ask(current))) ? [UNSTATED] : [],

    async usage(versions, cursor, note) {
      const answers: VersionAnswer[] = [];
      for (const { version, value } of versions) {
        const answer = parseUsageAnswer(await ask(value));
        wasUnstated = isUnstated(answer);
        if (answer === undefined) break;
        // A counter that lags would lack the test, and look as if it had been reset.
        answers.push({ ...answer, version, own: answer.delayMs === 0 ? (tests.get(value) ?? []) : [] });
      }
      tests.clear();
      if (answers.length < versions.length) return { delayMs: 0, gaps: [{ code: 'usage_unsupported' }] };
      recordListed(answers, cursor, note);
      recordCounted(answers, cursor, note);
      const delayMs = Math.max(0, ...answers.map((answer) => answer.delayMs));
      const partial = answers.find(({ isComplete = !requiresCoverage }) => !isComplete);
      if (partial === undefined) return { delayMs, gaps: [] };
      const place = isUnstated(partial)
        ? 'the command does not report "coverage": "all"'
        : 'the command reports "coverage": "open"';
      return { delayMs, gaps: [{ code: 'logins_unseen', place }] };
    },
  };
}

function recordListed(answers: readonly VersionAnswer[], cursor: UsageCursor, note: (use: Use) => void): void {
  const listed = answers.flatMap(({ version, uses }) => uses.map((use) => ({ version, ...use })));
  const digestOf = (use: ListedUse): string => hash('sha256', JSON.stringify(use), 'base64url').slice(0, 16);
  const known = new Set(cursor.listed);
  for (const use of listed.sort((a, b) => a.atMs - b.atMs)) if (!known.has(digestOf(use))) note(use);
  cursor.listed = listed.map(digestOf);
}

function recordCounted(answers: readonly VersionAnswer[], cursor: UsageCursor, note: (use: Use) => void): void {
  const tallies: Record<string, Tally> = {};
  for (const { version, reading, own } of answers.toSorted((a, b) => a.version - b.version)) {
    const refusalsName = `refusals of ${version}`;
    const { [version]: before, [refusalsName]: refusedBefore } = cursor.counters ?? {};
    if (reading === undefined) {
      if (before !== undefined) cursor.hasMissed = true;
      continue;
    }
    const counted = compareCounters(before && expectOwn(before, own), reading);
    const refusals = compareCounters(refusedBefore, {
      ...reading,
      rows: reading.rows.map((row) => ({ ...row, count: row.refused })),
    });
    Object.assign(tallies, { [version]: counted.tally, [refusalsName]: refusals.tally });
    if (counted.hasMissed) cursor.hasMissed = true;
    const active = [...counted.grown.filter(({ open }) => open === 0), ...reading.rows.filter(({ open }) => open > 0)];
    for (const { address, userAgent, open } of active) note({ version, address, userAgent, open });
    for (const { address, userAgent, gain } of refusals.grown) note({ version, address, userAgent, refused: gain });
  }
  cursor.counters = tallies;
}
