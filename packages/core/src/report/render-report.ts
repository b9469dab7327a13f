/**
 * Renders a rotation's report as one HTML page, without scripts or external resources. Verification renders the page
 * again and compares it, so every byte must follow from the report, and the wording is part of the released format (see
 * `report.ts`).
 *
 * A `Leg` is one pass through the phases. A database rotation has two, and the page has a section for each.
 */

import { spellOut } from '../wording/age.ts';
import { countOf } from '../wording/phrases.ts';
import { listGroup } from './find-gaps.ts';
import { type Content, table, tag, toHtml } from './markup.ts';
import type { RefusalRow } from './phase-evidence.ts';
import type { Act, Leg, RotationReport } from './report.ts';
import { REPORT_STYLE } from './style.ts';

type Words = Readonly<Record<string, string>>;

const NOT_RECORDED = 'not recorded';
const LISTED_DETAILS = 20;

const REASONS: Words = { planned: 'Planned', leak: 'Emergency, after a leak' };
const STARTERS: Words = {
  schedule: 'the schedule of the secret',
  first_leg: 'the hub, to return to the original login',
};
const PHASES: Words = {
  planned: 'Prepare the new version',
  accept: 'Accept both versions',
  switch: 'Move callers to the new version',
  observe: 'Watch for the old version',
  disable: 'Refuse the old version',
  reverting: 'Move callers back',
  withdrawing: 'Refuse the new version',
};
const CAUSES: Words = {
  started: 'The rotation started',
  no_blockers: 'Nothing blocked the previous phase at its end',
  unverified: 'The previous phase ended with risks',
  value_created: 'The issuer created the new version',
  deadline: 'The deadline passed',
  deadline_near: 'The deadline was near',
  window_closed: 'The grace period ended',
  retired: 'The old version was destroyed',
  restored: 'The hub was restored from a backup',
  returned: 'A verifier refused the new version, so hosts returned to the old one',
  superseded: 'Another rotation took over',
};
const DECISIONS: Words = {
  accepted: 'Accepted',
  accepted_in_advance: 'Accepted in advance, by policy',
  confirmed: 'Passed by ending the phase',
  warned: 'Passed with a warning',
  unverified: 'Unverified, and not accepted',
  blocker: 'Unresolved, and not accepted',
};
const FINDINGS: Words = {
  present: 'Still there',
  gone: 'Found earlier, but not by the last search',
  dismissed: 'Still there, and dismissed',
  unsearched: 'Not searched, and dismissed',
};

/** Returns the complete HTML document of the report. */
export function renderReport(report: RotationReport): string {
  const { format, rotation, secret, trustDomain, firstRecord, lastRecord, asOf, legs } = report;
  const title = `Rotation report: ${secret}`;
  const main = tag('main', [
    tag('h1', title),
    tag('p', [
      `From the audit log of ${trustDomain}, records ${firstRecord} to ${lastRecord}, as of `,
      time(asOf),
      '.',
    ]),
    legs.length > 1 ? list(legs.map((leg, at) => `Leg ${at + 1}. ${describePass(leg)}`)) : [],
    legs.map((leg, at) => renderPass(leg, legs.length > 1 ? `Leg ${at + 1}. ` : '')),
    tag('h2', 'Verify this report'),
    tag(
      'p',
      'This page proves nothing by itself. With the output of "rollcall audit export" and your own copy of the hub-root file, this command checks every fact offline:',
    ),
    tag('pre', 'rollcall audit verify audit.jsonl --report FILE --hub-root-file hub-root.json'),
  ]);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="rollcall-report" content="${toHtml(`${format} ${rotation} ${lastRecord}`)}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
${tag('title', title).html}<style>${REPORT_STYLE}</style>
</head>
<body>
${main.html}</body>
</html>
`;
}

/** Returns a one-line summary of a pass, for example "Version 1 to 2: completed, with 1 gap in the proof". */
export function describePass({ kind, from, to, outcome, notProven }: Leg): string {
  const subject = kind === 'auth_method' ? 'Disabling the auth method' : `Version ${from} to ${to}`;
  const isQualified = outcome === 'completed' && notProven.length > 0;
  return `${subject}: ${outcome}${isQualified ? `, with ${countOf(notProven.length, 'gap')} in the proof` : ''}`;
}

function renderPass(leg: Leg, prefix: string): Content {
  const { started, notProven, phases, events } = leg;
  const fields: readonly (readonly [string, Content])[] = [
    ['Started by', STARTERS[started.cause] ?? actor(started)],
    ['Reason', wordingOf(REASONS, leg.reason)],
    ['Started', time(started.at)],
    ['Ended', leg.endedAt === null ? 'not yet' : time(leg.endedAt)],
    ['Deadline', leg.deadline === null ? 'none recorded' : time(leg.deadline)],
    ['Rotation', leg.id],
  ];
  const phaseRows = phases.map((one) => [
    withNote(one.phase, wordingOf(PHASES, one.phase, '')),
    when(one),
    actor(one),
    wordingOf(CAUSES, one.because),
  ]);
  const eventRows = events.map((one) => [withNote(one.action, describeDetails(one.details)), when(one), actor(one)]);
  return tag('section', [
    tag('h2', prefix + describePass(leg)),
    tag(
      'dl',
      fields.map(([name, value]) => [tag('dt', name), tag('dd', value)]),
    ),
    tag('h3', notProven.length > 0 ? tag('strong', 'Not proven') : 'Not proven'),
    notProven.length > 0 ? list(notProven.map(({ text }) => text)) : tag('p', 'The records show no gap.'),
    tag(
      'p',
      tag('small', 'Rollcall sees only the hosts and services that it knows, and relies on what their agents report.'),
    ),
    tag('h3', 'Phases'),
    tableOrNone(['Phase', 'Began', 'By', 'Why'], phaseRows),
    leg.kind === 'secret'
      ? [renderUsage(leg), renderRefusals(leg), renderSearch(leg)]
      : tag(
          'p',
          'This kind of rotation includes no search for copies, and no test that services refuse the old version.',
        ),
    renderDeparted(leg),
    renderDecisions(leg),
    tag('h3', 'Other events'),
    tableOrNone(['Event', 'Time', 'By'], eventRows),
  ]);
}

function renderUsage({ usage, outcome }: Leg): Content {
  if (usage === null) return [tag('h3', 'Last uses of the old version'), missing(outcome, 'observe')];
  const { version, at, quietWindowMs, lastAt, callers } = usage;
  const rows = callers.rows.map((row) => [
    withNote(row.userAgent || 'Unnamed caller', row.address),
    listGroup(row),
    row.lastAt === null ? NOT_RECORDED : time(row.lastAt),
  ]);
  return [
    tag('h3', `Last uses of version ${version}`),
    tag('p', [
      `The quiet window, for which the version must stay unused, was set to ${spellOut(quietWindowMs)}. By `,
      time(at),
      lastAt === null
        ? ', no verifier had reported a use.'
        : [', the last report of a use was from ', time(lastAt), '.'],
    ]),
    rows.length > 0
      ? [
          table(['Caller', 'Seen by', 'Last use'], rows),
          tag('p', tag('small', 'Callers choose their own names, and verifiers keep only their recent callers.')),
        ]
      : [],
    callers.omitted > 0 ? tag('p', `Not listed: ${countOf(callers.omitted, 'earlier caller')}.`) : [],
  ];
}

function renderRefusals({ refusals, outcome }: Leg): Content {
  if (refusals === null) return [tag('h3', 'Refusal of the old version'), missing(outcome, 'disable')];
  const rows = refusals.rows.map((row) => [
    listGroup(row),
    describeRefusal(row),
    row.testedBy === 'hub' ? 'the hub' : 'its agent',
  ]);
  return [
    tag('h3', `Refusal of version ${refusals.version}`),
    tableOrNone(['Verifier', 'First seen to refuse', 'Tested by'], rows),
    tag('p', tag('small', 'Each time is when the hub learned of the refusal, which may have begun earlier.')),
  ];
}

function describeRefusal({ result, firstAt, lastAt }: RefusalRow): Content {
  if (result !== 'refused') return tag('strong', result === 'accepted' ? 'Still accepted it' : 'Not seen');
  if (firstAt === null || lastAt === null) return `Refused, time ${NOT_RECORDED}`;
  return firstAt === lastAt ? time(firstAt) : [time(firstAt), ' to ', time(lastAt)];
}

function renderSearch({ search, outcome }: Leg): Content {
  if (search === null) return [tag('h3', 'Search for copies'), missing(outcome, 'observe')];
  const { hosts, unsearched, unassigned, undescribed, files, processes, skipped, paths, findings } = search;
  const heading = tag('h3', `Search for copies of version ${search.version}`);
  if (hosts === unsearched.count) return [heading, tag('p', 'No host was searched.')];
  const places = paths.rows.map((row) => `${row.path} (${countOf(row.hosts, 'host')})`);
  const rows = findings.rows.map(({ place, state, by, reason, ...group }) => [
    place,
    listGroup(group),
    withNote(wordingOf(FINDINGS, state), reason === null ? '' : `By: ${by ?? NOT_RECORDED}. Reason: ${reason}`),
  ]);
  return [
    heading,
    tag('p', [
      'By ',
      time(search.at),
      `, agents had searched ${hosts - unsearched.count} of ${countOf(hosts + unassigned, 'host')}. `,
      `They reported ${countOf(files, 'file')} and ${countOf(processes, 'process', 'processes')} as read, and ${countOf(skipped, 'place')} as skipped.`,
      undescribed > 0 ? ` For ${countOf(undescribed, 'host')}, the extent of the search was ${NOT_RECORDED}.` : '',
    ]),
    tag('p', `Paths: ${places.join(', ') || 'none recorded'}${paths.omitted > 0 ? ` and ${paths.omitted} more` : ''}.`),
    rows.length > 0
      ? table(['Place', 'Hosts', 'Result'], rows)
      : tag('p', 'They listed no copy outside Rollcall’s token files.'),
  ];
}

function renderDeparted({ departed }: Leg): Content {
  if (departed === undefined) return [];
  const { count, names } = departed;
  return [
    tag('h3', 'Departed hosts'),
    tag(
      'p',
      `Pools had ${countOf(count, 'departure')} during the rotation, including ${names.join(', ')}. The search and the refusals cover only the hosts that were present when those phases ended.`,
    ),
  ];
}

function renderDecisions({ risks, exclusions }: Leg): Content {
  const riskRows = risks.map(({ code, text, phases, state, by, at, reason, ...group }) => [
    withNote(text ?? code, `${code}, in ${phases.join(' and ')}`),
    listGroup(group),
    state === 'blocker' || state === 'unverified'
      ? tag('strong', wordingOf(DECISIONS, state))
      : [wordingOf(DECISIONS, state), tag('small', [`By: ${by ?? NOT_RECORDED} `, at === null ? '' : time(at)])],
    reason ?? NOT_RECORDED,
  ]);
  const exclusionRows = exclusions.map((one) => [
    one.names.join(', '),
    when(one),
    actor(one),
    one.reason ?? NOT_RECORDED,
  ]);
  return [
    tag('h3', 'Risks'),
    tableOrNone(['Risk', 'Concerns', 'Decision', 'Reason'], riskRows),
    risks.some(({ state, by }) => state === 'accepted' && by === null)
      ? tag('p', 'For who accepted a risk before Rollcall 0.4.0, see the audit records "secret.unverified_accepted".')
      : [],
    tag('h3', 'Exclusions'),
    tableOrNone(['Excluded', 'Time', 'By', 'Reason'], exclusionRows),
  ];
}

function describeDetails(details: Readonly<Record<string, unknown>>): string {
  const describe = (value: unknown): string => {
    if (!Array.isArray(value)) return typeof value === 'string' ? value : JSON.stringify(value);
    const more = value.length > LISTED_DETAILS ? ` and ${value.length - LISTED_DETAILS} more` : '';
    return value.slice(0, LISTED_DETAILS).map(describe).join(', ') + more;
  };
  return Object.entries(details)
    .map(([name, value]) => `${name}: ${describe(value ?? '') || 'none'}`)
    .join('; ');
}

/** Renders the note for evidence that was not recorded. `phase` is the phase at whose end the hub records it. */
function missing(outcome: Leg['outcome'], phase: string): Content {
  return tag(
    'p',
    outcome === 'running' ? `Not recorded. The hub records this when the ${phase} phase ends.` : 'Not recorded.',
  );
}

function tableOrNone(titles: readonly string[], rows: readonly (readonly Content[])[]): Content {
  return rows.length === 0 ? tag('p', 'None recorded.') : table(titles, rows);
}

function list(items: readonly string[]): Content {
  return tag(
    'ul',
    items.map((item) => tag('li', item)),
  );
}

/** Returns the content followed by the note in small print, unless the note is empty. */
function withNote(content: Content, note: string): Content {
  return note === '' ? content : [content, tag('small', note)];
}

/** Returns the wording for a code, or `otherwise` if the table has none. */
function wordingOf(words: Words, code: string, otherwise: string = code): string {
  return Object.hasOwn(words, code) ? String(words[code]) : otherwise;
}

function actor({ by }: Act): Content {
  return by.kind === 'hub' ? 'the hub' : withNote(by.id, by.verified ? '' : 'self-reported name');
}

function when({ at, record }: Act): Content {
  return withNote(time(at), `record ${record}`);
}

function time(at: string): Content {
  return tag('time', at.replace(/T(.{8}).*Z$/, ' $1 UTC'), { datetime: at });
}
