/** Turns any number of items into a bounded graph in which the unusual ones stand alone. */
import { type Census, type Cohort, cohortOf, FEW } from './census.ts';
import { columnOf, type MapColumn, type MapItem, type MapNode, mapColumns, mapKinds, mapStates } from './model.ts';

export const NODES_PER_COLUMN = 12;
/** A column grows up to this size for nodes that need a person. */
export const MOST_NODES_PER_COLUMN = 30;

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

/** Something checks every token, even if no operator has declared it. */
export function addUnknownServices(census: Census): void {
  const hasService = [...census.families.values()].some(
    ([first]) => first && columnOf(first.members[0].kind) === 'services',
  );
  if (!hasService) census.add(UNKNOWN_SERVICES);
}

export function buildMap({ families }: Census): MapNode[] {
  const all = [...families].flatMap(([key, cohorts]) => splitFamily(key, cohorts));
  const drafts = mapColumns.flatMap((column) =>
    bound(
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
  const blind = drafts
    .filter(({ cohorts }) => cohorts.some(({ members }) => members[0].hidesCallers))
    .map(({ id }) => id);
  if (blind.length > 0) nodes.push(toNode(alone('unknown callers', UNKNOWN_CALLERS), blind));
  return nodes.sort((a, b) => mapColumns.indexOf(a.column) - mapColumns.indexOf(b.column));
}

/** Versions alone do not split a family, so that a rotation recolors its node and moves nothing. */
function splitFamily(key: string, family: readonly Cohort[]): Draft[] {
  const parts = Map.groupBy(family, ({ members: [{ state, note }] }) =>
    state === 'ordinary' ? '' : `${state} ${note}`,
  );
  const drafts = [...parts].flatMap(([remark, cohorts]) => {
    const members = cohorts.flatMap((cohort) => cohort.members);
    const isMain = remark === '' || parts.size === 1;
    const isMerged = isMain ? members[0]?.group !== undefined || total(family) > FEW : total(cohorts) > FEW;
    if (isMerged) return merged(isMain ? key : `${key}\n\n${remark}`, cohorts);
    return members.map((item) => alone(`${key}\n${item.place}`, item));
  });
  // One place can have several items of a name, such as two processes.
  return [...Map.groupBy(drafts, ({ id }) => id).values()].flatMap((same) =>
    same.map((draft, at) => (at === 0 ? draft : { ...draft, id: `${draft.id}\n${at}` })),
  );
}

function alone(id: string, item: MapItem): Draft {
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

function merged(id: string, cohorts: readonly Cohort[]): Draft[] {
  const examples = cohorts.map(({ members }) => members[0]);
  // A note must hold for all members.
  const item = examples.find(({ note }) => note === undefined) ?? examples[0];
  if (item === undefined) return [];
  if (total(cohorts) === 1) return [alone(id, item)];
  const areHosts = item.kind !== 'copy' || item.state === 'unseen';
  const noun = item.kind === 'caller' && item.host === undefined ? 'callers' : areHosts ? 'hosts' : 'copies';
  return [{ ...alone(id, { ...item, host: undefined, place: `${format(total(cohorts))} ${noun}` }), cohorts }];
}

function bound(column: MapColumn, drafts: Draft[]): Draft[] {
  const room = Math.min(MOST_NODES_PER_COLUMN, Math.max(NODES_PER_COLUMN, drafts.filter(needsPerson).length + 1));
  if (drafts.length <= room) return drafts.sort(byName);
  // A problem that few share is the likeliest to be overlooked. Otherwise the largest nodes say the most.
  const weightOf = (draft: Draft): number => (needsPerson(draft) ? 1 : -1) * total(draft.cohorts);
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

/** The node of each verifier that has a caller. */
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
const needsPerson = ({ state }: Draft): boolean => state === 'bad' || state === 'warn';
const callsOf = ({ cohorts }: Draft): string[] => cohorts.flatMap(({ calls }) => [...calls]);
const total = (cohorts: readonly Cohort[]): number => cohorts.reduce((sum, { count }) => sum + count, 0);
/** The first use of `Intl` would block the hub while it loads its locale. */
const format = (count: number): string => String(count).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');
