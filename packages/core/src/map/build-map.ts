/**
 * Builds the nodes of a secret's map, the graph of everything that sends, checks or stores the secret. Similar items
 * share a node and unusual items get their own, so the graph stays small for a fleet of any size.
 *
 * The input is a `Census`. In it, a "family" contains the items of one kind, group and name, and a "cohort" contains
 * the items of a family that differ only in their host or address.
 */
import { type Census, type Cohort, cohortOf, FEW } from './census.ts';
import { columnOf, type MapColumn, type MapItem, type MapNode, mapColumns, mapKinds, mapStates } from './model.ts';

export const NODES_PER_COLUMN = 12;
/** A column may grow to this size to show nodes that need an operator's attention. */
export const MOST_NODES_PER_COLUMN = 30;

/** A node before its counts and its edges are computed. */
interface Draft extends Pick<MapNode, 'id' | 'column' | 'kind' | 'name' | 'place' | 'host' | 'state' | 'note'> {
  readonly cohorts: readonly Cohort[];
}

const unknown = { place: '', versions: [], state: 'unseen' } as const;
const UNKNOWN_SERVICES: MapItem = {
  ...unknown,
  kind: 'service',
  name: 'Unknown services',
  note: 'None is declared',
  hidesCallers: true,
};
const UNKNOWN_CALLERS: MapItem = {
  ...unknown,
  kind: 'caller',
  name: 'Unknown callers',
  note: 'Not every use is reported',
};

/**
 * Adds the placeholder "Unknown services" if the census contains no service or issuer. Some program checks every token,
 * even if no operator has declared it.
 */
export function addUnknownServices(census: Census): void {
  const hasService = [...census.families.values()].some(
    ([first]) => first && columnOf(first.members[0].kind) === 'services',
  );
  if (!hasService) census.add(UNKNOWN_SERVICES);
}

/**
 * Returns the nodes of the map, ordered by column. If any node may have callers that it does not report, the result
 * includes the node "Unknown callers", with an edge to each such node.
 */
export function buildMap({ families }: Census): MapNode[] {
  const all = [...families].flatMap(([key, cohorts]) => splitFamily(key, cohorts));
  const drafts = mapColumns.flatMap((column) =>
    limitColumn(
      column,
      all.filter((draft) => draft.column === column),
    ),
  );
  const targets = findTargets(drafts);
  const nodes = drafts.map((draft) =>
    toNode(
      draft,
      callsOf(draft).flatMap((verifier) => targets.get(verifier) ?? []),
    ),
  );
  const idsHidingCallers = drafts
    .filter(({ cohorts }) => cohorts.some(({ members }) => members[0].hidesCallers))
    .map(({ id }) => id);
  if (idsHidingCallers.length > 0)
    nodes.push(toNode(draftOfItem('unknown callers', UNKNOWN_CALLERS), idsHidingCallers));
  return nodes.sort((a, b) => mapColumns.indexOf(a.column) - mapColumns.indexOf(b.column));
}

/**
 * Splits a family into nodes by state and note. Each part becomes one node if it has more than `FEW` items, and one
 * node per item otherwise. The main part (the ordinary items, or the only part) is also merged if it belongs to a pool
 * or workload, or if the whole family has more than `FEW` items.
 *
 * Versions alone do not split a family, so that a rotation changes the color of a node and not the layout.
 */
function splitFamily(key: string, family: readonly Cohort[]): Draft[] {
  const parts = Map.groupBy(family, ({ members: [{ state, note }] }) =>
    state === 'ordinary' ? '' : `${state} ${note}`,
  );
  const drafts = [...parts].flatMap(([remark, cohorts]) => {
    const members = cohorts.flatMap((cohort) => cohort.members);
    const isMain = remark === '' || parts.size === 1;
    const isMerged = isMain ? members[0]?.group !== undefined || total(family) > FEW : total(cohorts) > FEW;
    if (isMerged) return draftOfCohorts(isMain ? key : `${key}\n\n${remark}`, cohorts);
    return members.map((item) => draftOfItem(`${key}\n${item.place}`, item));
  });
  // Make the ids unique. One host can have several items with the same name, such as two processes.
  return [...Map.groupBy(drafts, ({ id }) => id).values()].flatMap((same) =>
    same.map((draft, at) => (at === 0 ? draft : { ...draft, id: `${draft.id}\n${at}` })),
  );
}

function draftOfItem(id: string, item: MapItem): Draft {
  const { kind, name, group, host, state, note } = item;
  const place = [item.place, group].filter(Boolean).join(' · ');
  return {
    id,
    column: columnOf(kind),
    kind,
    name,
    place,
    ...(host && { host }),
    state,
    ...(note && { note }),
    cohorts: [cohortOf(item)],
  };
}

function draftOfCohorts(id: string, cohorts: readonly Cohort[]): Draft[] {
  const examples = cohorts.map(({ members }) => members[0]);
  // Prefer an example without a note, because the node's note must be true of all its members.
  const item = examples.find(({ note }) => note === undefined) ?? examples[0];
  if (item === undefined) return [];
  if (total(cohorts) === 1) return [draftOfItem(id, item)];
  const areHosts = item.kind !== 'copy' || item.state === 'unseen';
  const noun = item.kind === 'caller' && item.host === undefined ? 'callers' : areHosts ? 'hosts' : 'copies';
  return [{ ...draftOfItem(id, { ...item, host: undefined, place: `${format(total(cohorts))} ${noun}` }), cohorts }];
}

/**
 * Limits the number of nodes in a column. Keeps the most urgent nodes, and summarizes the rest in one "N more" node.
 */
function limitColumn(column: MapColumn, drafts: Draft[]): Draft[] {
  const room = Math.min(MOST_NODES_PER_COLUMN, Math.max(NODES_PER_COLUMN, drafts.filter(needsOperator).length + 1));
  if (drafts.length <= room) return drafts.sort(byName);
  // Among problems, keep those that few items share, which are the easiest to overlook. Otherwise keep the largest
  // nodes.
  const weightOf = (draft: Draft): number => (needsOperator(draft) ? 1 : -1) * total(draft.cohorts);
  drafts.sort(
    (a, b) => mapStates.indexOf(a.state) - mapStates.indexOf(b.state) || weightOf(a) - weightOf(b) || byName(a, b),
  );
  const rest = drafts.splice(room - 1);
  const cohorts = rest.flatMap((draft) => draft.cohorts);
  const unusual = total(cohorts.filter(({ members }) => members[0].state !== 'ordinary'));
  const more: Draft = {
    id: `more ${column}`,
    column,
    kind: 'more',
    name: `${format(total(cohorts))} more`,
    place: 'Too many to show',
    state: rest[0]?.state ?? 'ordinary',
    ...(unusual > 0 && { note: `${format(unusual)} to check` }),
    cohorts,
  };
  return [...drafts.sort(byName), more];
}

/** Maps the id of each verifier that has a caller to the id of the node that contains the verifier. */
function findTargets(drafts: readonly Draft[]): ReadonlyMap<string, string> {
  const called = new Set(drafts.flatMap(callsOf));
  const targets = new Map<string, string>();
  for (const { id, cohorts } of drafts)
    for (const { verifiers } of cohorts) for (const one of verifiers) if (called.has(one)) targets.set(one, id);
  return targets;
}

function toNode({ cohorts, ...draft }: Draft, calls: readonly string[]): MapNode {
  const shares = [...Map.groupBy(cohorts, ({ members }) => members[0].versions.join()).values()]
    .map((same) => ({ versions: [...(same[0]?.members[0].versions ?? [])], count: total(same) }))
    .sort((a, b) => (a.versions[0] ?? Infinity) - (b.versions[0] ?? Infinity) || a.versions.length - b.versions.length);
  const seenAtMs = cohorts.reduce((latest, cohort) => Math.max(latest, cohort.seenAtMs), 0);
  return {
    ...draft,
    count: total(cohorts),
    shares,
    calls: [...new Set(calls)].sort(),
    ...(seenAtMs > 0 && { seenAtMs }),
  };
}

const kindOrder: readonly string[] = mapKinds;
const byName = (a: Draft, b: Draft): number =>
  kindOrder.indexOf(a.kind) - kindOrder.indexOf(b.kind) || (a.id < b.id ? -1 : 1);
const needsOperator = ({ state }: Draft): boolean => state === 'bad' || state === 'warn';
const callsOf = ({ cohorts }: Draft): string[] => cohorts.flatMap(({ calls }) => [...calls]);
const total = (cohorts: readonly Cohort[]): number => cohorts.reduce((sum, { count }) => sum + count, 0);
/** Adds thousands separators. It avoids `Intl`, whose first use would block the hub while it loads the locale. */
const format = (count: number): string => String(count).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');
