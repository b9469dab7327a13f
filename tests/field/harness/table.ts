/** The table of tested programs in the manual. */

import { join } from 'node:path';
import { root } from '../../e2e/harness/child.ts';
import type { Results, RotatedSecret } from './results.ts';
import type { Requests } from './site.ts';

export interface Program {
  readonly heading: string;
  /** Without them, the program keeps its row. */
  readonly results: Results | undefined;
}

export const TABLE_PAGE: string = join(root, 'docs/guides/recipes.md');

const PART = /(?<=<!-- generated: programs -->).*?(?=<!-- end -->)/s;
const HEAD = [
  '| Program | Run | Rotations | Failed requests | In a plain restart | Proof |',
  '|---|---|---|---|---|---|',
];
/** The secrets of a row with more are only counted. */
const MOST_NAMED = 5;

export function updateTable(page: string, programs: readonly Program[]): string {
  const before = PART.exec(page)?.[0].split('\n');
  if (before === undefined) throw new Error('Add <!-- generated: programs --> and <!-- end --> to the page.');
  const rows = programs.map(({ heading, results }) => {
    const start = `| [${heading}](../../examples/recipes.md#${heading.toLowerCase().replaceAll(' ', '-')}) |`;
    if (results !== undefined) return `${start} ${cellsOf(results).join(' | ')} |`;
    return before.find((line) => line.startsWith(start)) ?? `${start} not measured | | | | |`;
  });
  return page.replace(PART, () => `\n\n${[...HEAD, ...rows].join('\n')}\n\n`);
}

function cellsOf({ isShort, rows, secrets }: Results): string[] {
  if (secrets.length === 0) return ['**did not finish**', '', '', '', ''];
  const requests = rows.flatMap((row) => row.requests ?? []);
  const control = rows.flatMap((row) => row.plainRestart ?? []);
  const misses = rows.filter(({ isMet }) => isMet === false).map(({ measure }) => `**missed:** ${measure}`);
  return [
    isShort ? 'short' : 'whole',
    total(secrets.map(({ rotations }) => rotations)),
    [requests.length === 0 ? 'none sent' : failuresOf(requests), ...misses].join('; '),
    control.length === 0 ? 'not measured' : failuresOf(control),
    describeProofs(secrets).join('; '),
  ];
}

function failuresOf(counts: readonly Requests[]): string {
  return `${total(counts.map(({ failed }) => failed))} of ${total(counts.map(({ sent }) => sent))}`;
}

function describeProofs(secrets: readonly RotatedSecret[]): string[] {
  if (secrets.length > MOST_NAMED)
    return [...Map.groupBy(secrets, proofOf)].map(([proof, same]) => `${same.length} of ${secrets.length}: ${proof}`);
  return secrets.map((secret) => (secrets.length > 1 ? `\`${secret.name}\`: ` : '') + proofOf(secret));
}

function proofOf({ use, evidence: { usage, refusals, risks, events, notProven } }: RotatedSecret): string {
  const lacks = (...codes: readonly string[]): boolean => notProven.some(({ code }) => codes.includes(code));
  const isAwaited = !lacks('phase_forced', 'not_recorded');
  const kinds = Object.entries({
    quiet: isAwaited && use === 'sent' && usage !== null,
    expired: isAwaited && use === 'signs',
    're-encrypted': isAwaited && events.some(({ action }) => action === 'rotation.reencryption_ordered'),
    refused: refusals !== null && !lacks('refusal_unseen', 'no_service'),
  }).flatMap(([kind, isProven]) => (isProven ? kind : []));
  const codes = new Set(risks.map(({ code }) => `with the risk \`${code}\``));
  return [kinds.join(' and ') || 'none', ...codes].join(', ');
}

function total(numbers: readonly number[]): string {
  return numbers.reduce((sum, number) => sum + number, 0).toLocaleString('en');
}
