/** Reads the surface of this clone, including the hidden aliases that the tables in the `legacy` folders add. */
import { join } from 'node:path';
import { agentRoutes, type Route, renamedSettings, routes } from '@rollcall/protocol';
import {
  ignoredFlags,
  renamedChoices,
  renamedCommands,
  renamedFlags,
  renamedVariables,
} from '../../packages/cli/src/legacy/names.ts';
import { rungOf } from '../../packages/hub/src/legacy/answers.ts';
import { oldMetricNames } from '../../packages/hub/src/legacy/metrics.ts';
import { oldRequests } from '../../packages/hub/src/legacy/requests.ts';
import { readContracts } from './read-contracts.ts';
import { readSurface } from './read-surface.ts';
import { type Fields, oneOf, type Shape, type Structure, type Surface, union } from './shape.ts';

type Names = Iterable<readonly [old: string, current: string | null]>;
type Draft = Record<string, Shape>;

const root = join(import.meta.dirname, '../..');

/** The variables that hold an input with a default. Users never see these names. */
const renamedInCode: Names = [
  ['beatMs', 'heartbeatMs'],
  ['verifyWindowMs', 'gracePeriodMs'],
  ['life', 'incarnation'],
];

export async function readTodaysContracts(): Promise<Surface> {
  const surface = { ...(await readContracts(root)) };
  for (const [old, name] of renamedInCode) copy(surface, `default ${name}`, `default ${old}`);
  const oldWords = new Map([...renamedSettings, ...renamedFlags].map(([old, name]) => [name, old]));
  for (const entry of Object.keys(surface).filter((each) => each.startsWith('stated default ')))
    copy(
      surface,
      entry,
      entry.replaceAll(/\S+/g, (word) => oldWords.get(word) ?? word),
    );
  return surface;
}

export async function readToday(): Promise<Surface> {
  const answers = ['hub', 'agent'].map((name) => [
    `${name}/legacy`,
    join(root, `packages/${name}/src/legacy/answers.ts`),
  ]);
  const surface = { ...(await readSurface(root, Object.fromEntries(answers))) };
  for (const add of [addCommands, addSettings, addResponses, addRequests, addMetrics]) add(surface);
  return surface;
}

function addCommands(surface: Draft): void {
  for (const entry of Object.keys(surface).filter((each) => each.startsWith('command '))) {
    const ignored = ignoredFlags.filter(({ command }) => entry === `command rollcall ${command}`);
    alsoTake(surface, entry, (takes) =>
      withOldNames(takes, [...renamedFlags, ...ignored.map(({ flag }) => [flag, null] as const)], () => renamedChoices),
    );
    const oldWords = entry.split(' ').map((word, at, words) => {
      const found = [...renamedCommands].find(([old, name]) => name === word && old.startsWith(`${words[at - 1]} `));
      return found?.[0].split(' ')[1] ?? word;
    });
    copy(surface, entry, oldWords.join(' '));
  }
}

function addSettings(surface: Draft): void {
  for (const program of ['hub', 'agent']) {
    for (const [old, key] of renamedSettings) copy(surface, `setting ${program} ${key}`, `setting ${program} ${old}`);
    for (const [old, name] of renamedVariables)
      copy(surface, `variable ${program} ${name}`, `variable ${program} ${old}`);
  }
}

/** A response with old fields has the type that its function in `withOldFields` returns. */
function addResponses(surface: Draft): void {
  const extenders = {
    ...fieldsOf(surface['export hub/legacy withOldFields']),
    ...fieldsOf(surface['export agent/legacy withOldFields']),
  };
  for (const [name, route] of Object.entries({ ...routes, ...agentRoutes })) {
    const gives = (extenders[name] as Structure | undefined)?.calls?.[0]?.gives;
    if (gives !== undefined) surface[`response ${nameOf(route)}`] = gives;
  }
}

function addRequests(surface: Draft): void {
  for (const [route, { path = route.path, fields = {}, values = {} }] of oldRequests) {
    alsoTake(surface, `request ${nameOf(route)}`, (takes) => ({
      ...takes,
      body: { fields: withOldNames(fieldsOf(takes['body']), Object.entries(fields), (field) => values[field] ?? []) },
    }));
    for (const part of ['request', 'response'])
      copy(surface, `${part} ${nameOf(route)}`, `${part} ${nameOf({ ...route, path })}`);
  }
}

function addMetrics(surface: Draft): void {
  for (const [name, old] of oldMetricNames) {
    const { auth_method: methods, ...fields } = fieldsOf(surface[`metric ${name}`]);
    surface[`metric ${old}`] = {
      fields: methods === undefined ? fields : { ...fields, rung: oneOf(Object.values(rungOf)) },
    };
  }
}

/** A name without a successor accepts anything. */
function withOldNames(fields: Fields, names: Names, valuesOf: (field: string) => Names): Fields {
  const renamed = Object.entries(fields).map(([key, shape]) => {
    const name = key.replace('?', '');
    const values = [...valuesOf(name)].filter(
      ([, value]) => typeof shape !== 'string' && 'or' in shape && shape.or.includes(`"${value}"`),
    );
    const old = [...names].find(([, current]) => current === name)?.[0] ?? name;
    return [key.replace(name, old), union([shape, ...values.map(([value]) => `"${value}"`)])];
  });
  return Object.fromEntries([
    ...renamed,
    ...[...names].flatMap(([old, name]) => (name === null ? [[`${old}?`, 'unknown']] : [])),
  ]);
}

function alsoTake(surface: Draft, entry: string, translate: (takes: Fields) => Fields): void {
  const { calls = [] } = surface[entry] as Structure;
  surface[entry] = { calls: calls.flatMap((call) => [call, { ...call, takes: translate(call.takes) }]) };
}

function copy(surface: Draft, from: string, to: string): void {
  if (surface[from] !== undefined) surface[to] = surface[from];
}

const fieldsOf = (shape: Shape | undefined): Fields => (shape as Structure | undefined)?.fields ?? {};
const nameOf = ({ listener, method, path }: Route): string => `${listener} ${method} ${path}`;
