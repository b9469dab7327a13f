/**
 * Finds the "gaps" in a rotation's report: what the audit records do not prove, such as a host that was excluded or a
 * service that was never seen to refuse the old version. A fact that was not recorded always counts as a gap. The
 * report lists the gaps under "Not proven", and their texts are part of its released format (see `report.ts`).
 */
import { countOf } from '../wording/phrases.ts';
import { nameOf } from '../wording/problem.ts';
import { type Group, groupOf, type RefusalRow } from './phase-evidence.ts';
import { type LogRecord, readEvidence, textOf, textsOf } from './read-record.ts';
import type { Gap, Leg } from './report.ts';
import { isReopening } from './select-records.ts';

type Facts = Omit<Leg, 'notProven'>;

const OUTCOMES: Readonly<Record<Leg['outcome'], string>> = {
  completed: '',
  running: 'The rotation has not ended. The old version may still work.',
  canceled: 'The rotation was canceled, and did not replace the old version.',
  superseded: 'Another rotation took over before this one had finished. See the report of that rotation.',
};

/** Returns the gaps of one pass through the phases (`leg`). `steps` contains the audit records that ended a phase. */
export function findGaps(leg: Facts, steps: readonly LogRecord[]): Gap[] {
  const has = (action: string): boolean => leg.events.some((event) => event.action === action);
  const phasesWithoutEvidence = steps
    .filter((step) => readEvidence(step) === null)
    .map(({ details }) => textOf(details['out_of']));
  const excluded = groupOf(leg.exclusions.flatMap(({ names }) => names));
  const cutOff = groupOf(
    [...steps, ...leg.events].flatMap(({ details }) => textsOf(details['cutOff'] ?? details['stranded'])),
  );
  const paused = groupOf(steps.flatMap(({ details }) => textsOf(details['paused'])));
  const healthOnly = groupOf(steps.flatMap(({ details }) => textsOf(details['healthOnly'])));
  // Only phases with a search or refusal tests count, because a host that rejoined before them was searched and tested.
  const evicted =
    steps.map(readEvidence).findLast((one) => (one?.search || one?.refusals) && one.evicted.count > 0)?.evicted ??
    groupOf([]);
  const codes = [...new Set(leg.risks.map(({ code }) => code))];
  return [
    ...gap(leg.outcome !== 'completed', leg.outcome, OUTCOMES[leg.outcome]),
    ...gap(steps.some(isReopening), 'reopened', 'The rotation had finished, and an operator later rolled it back.'),
    ...gap(
      has('version.enabled'),
      'enabled_again',
      'An operator later enabled the disabled version again. See the other events.',
    ),
    ...gap(
      phasesWithoutEvidence.length > 0,
      'not_recorded',
      `The evidence of these phases was not recorded: ${phasesWithoutEvidence.join(', ')}.`,
    ),
    ...gap(
      has('audit.adopted'),
      'records_adopted',
      'The hub signed some records only later. An early release or another program wrote them.',
    ),
    ...steps.flatMap((step) => gapsOfStep(leg, step)),
    ...gap(
      cutOff.count > 0,
      'cut_off',
      `These hosts had not switched when the old version ended: ${listGroup(cutOff)}.`,
    ),
    ...gap(
      healthOnly.count > 0,
      'health_only',
      `These checks also succeed with a wrong value: ${listGroup(healthOnly)}.`,
    ),
    ...gap(paused.count > 0, 'paused', `These programs were paused during the rotation: ${listGroup(paused)}.`),
    ...gap(excluded.count > 0, 'excluded', `The rotation did not wait for ${listGroup(excluded)}.`),
    ...gap(
      evicted.count > 0,
      'evicted',
      `Evicted hosts may still have or accept the old version: ${listGroup(evicted)}.`,
    ),
    ...gap(codes.length > 0, 'risks', `Phases ended with risks, which are listed below: ${codes.join(', ')}.`),
    ...(leg.kind === 'secret' ? [...gapsOfRefusals(leg), ...gapsOfSearch(leg)] : []),
  ];
}

/** Formats a group for a sentence, for example "web-1, web-2 and 3 more". */
export function listGroup({ names, count }: Group): string {
  return names.map(nameOf).join(', ') + (count > names.length ? ` and ${count - names.length} more` : '');
}

/**
 * Returns whether a phase ended normally, after waiting for its evidence, and was not forced. The observe phase of the
 * master key always counts as normal, because it always ends at its deadline or by an operator's command.
 */
export function isRegularEnd(isMasterKey: boolean, phase: string, because: string): boolean {
  return ['no_blockers', 'unverified', 'value_created'].includes(because) || (isMasterKey && phase === 'observe');
}

/** Returns the verifiers that no test has shown to accept the new version and refuse the old one. */
export function findUnrefused(rows: readonly RefusalRow[]): Group {
  const open = rows.filter(({ result }) => result !== 'refused');
  const { names } = groupOf(open.flatMap((row) => row.names));
  return { names, count: open.reduce((sum, row) => sum + row.count, 0) };
}

/**
 * Returns whether the rows include a service (`HOST/NAME`), an issuer or an external verifier. The hub and the
 * listeners of agents do not count.
 */
export function hasTestedService(rows: readonly RefusalRow[]): boolean {
  return rows.some((row) => row.names.some((name) => /\/|^issuer:|^verifier:/.test(name)));
}

function gap(applies: boolean, code: string, text: string): Gap[] {
  return applies ? [{ code, text }] : [];
}

/** Returns the gaps of one step: the phase was forced to end, or its record had no room for all rows. */
function gapsOfStep({ kind }: Facts, step: LogRecord): Gap[] {
  const phase = textOf(step.details['out_of']);
  const because = textOf(step.details['because']);
  const { items, refusals, search } = readEvidence(step) ?? {};
  const omitted = (items?.omitted ?? 0) + (refusals?.omitted ?? 0) + (search?.findings.omitted ?? 0);
  const isRegular = isRegularEnd(kind === 'master_key', phase, because);
  return [
    ...gap(
      step.action === 'rotation.advanced' && !isRegular && items !== undefined,
      'phase_forced',
      `The ${phase} phase ended without waiting for its evidence (${because}).`,
    ),
    ...gap(
      omitted > 0,
      'rows_omitted',
      `The record of the ${phase} phase had no room for ${countOf(omitted, 'more row')}.`,
    ),
  ];
}

function gapsOfRefusals({ refusals, outcome }: Facts): Gap[] {
  if (refusals === null)
    return gap(
      outcome !== 'canceled',
      'refusals_not_recorded',
      'No record shows that services refuse the old version.',
    );
  const { names, count } = findUnrefused(refusals.rows);
  const hasService = hasTestedService(refusals.rows);
  return [
    ...gap(
      count > 0,
      'refusal_unseen',
      `Not seen to refuse version ${refusals.version}: ${listGroup({ names, count })}.`,
    ),
    ...gap(!hasService, 'no_service', 'No service or issuer was tested, only Rollcall’s own listeners.'),
  ];
}

function gapsOfSearch({ search, outcome }: Facts): Gap[] {
  if (search === null)
    return gap(
      outcome !== 'canceled',
      'search_not_recorded',
      'No record shows a search for copies of the old version.',
    );
  const { unsearched, unassigned, processesOff, processesLimited, incomplete, findings, version } = search;
  const has = (...states: string[]): boolean => findings.rows.some(({ state }) => states.includes(state));
  return [
    ...gap(unsearched.count > 0, 'unsearched', `Not searched for copies: ${listGroup(unsearched)}.`),
    ...gap(
      unassigned > 0,
      'unassigned',
      `Not searched for copies: ${countOf(unassigned, 'active host')} to which the secret was not assigned.`,
    ),
    ...gap(
      processesOff.count > 0,
      'processes_off',
      `The search of processes was turned off on ${listGroup(processesOff)}.`,
    ),
    ...gap(
      processesLimited.count > 0,
      'processes_limited',
      `Only one process tree was searched on ${listGroup(processesLimited)}.`,
    ),
    ...gap(incomplete.count > 0, 'search_incomplete', `The search was incomplete on ${listGroup(incomplete)}.`),
    ...gap(has('present', 'dismissed'), 'copies_remained', `Copies of version ${version} remained on hosts.`),
    ...gap(has('unsearched'), 'places_dismissed', 'An operator dismissed places that could not be searched.'),
  ];
}
