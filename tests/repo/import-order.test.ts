import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Graph, readFolderGraph } from './folder-graph.ts';
import { isCode, isTest, repositoryFiles, type SourceFile } from './source-tree.ts';
import { importedSpecifiers, parseModule } from './syntax.ts';

/** The hub, from top to bottom. A file imports from its own level and from those below. */
const levels = [
  ['server'],
  ['access', 'audit', 'continuity', 'fleet', 'keys', 'monitoring', 'operations', 'secrets', 'transactions', 'hub.ts'],
  ['http'],
  ['database'],
  ['adapters'],
];

/** The middle level again, for imports of values. Its types meet in `hub.ts`. */
const layers = [
  ['monitoring'],
  ['operations'],
  ['access', 'continuity', 'fleet', 'keys', 'secrets'],
  ['audit', 'transactions'],
];

/** The agent, from top to bottom, for values and types alike. */
const agentLayers = [
  ['adapters'],
  ['compose', 'doctor', 'startup', 'upgrade', 'webhook'],
  ['loop'],
  ['adoption', 'checks', 'issuers', 'kubernetes', 'logins', 'managed-files', 'run', 'services', 'stores', 'units'],
  ['hub'],
  ['clock', 'deliveries', 'host-keys', 'identities', 'listener', 'scan', 'token-files'],
  ['pauses', 'reports', 'state'],
];

/** The steps of `service connect`, from last to first. */
const connectSteps = [['undo'], ['prove'], ['change'], ['plan'], ['find'], ['records']];

const connect = 'packages/cli/src/connect/';
const hub = 'packages/hub/src/';
const agent = 'packages/agent/src/';

describe('imports', () => {
  const shipped = repositoryFiles().filter(({ path }) => isCode(path) && !isTest(path));

  it('of the hub point downward', () => {
    expect(findUpward(shipped)).toEqual([]);
  });

  it('are reported only if they point upward', () => {
    const file = (path: string, target: string) => [{ path: hub + path, text: `import { a } from '${target}';` }];
    expect(findUpward(file('fleet/a.ts', '../server/b.ts'))).toEqual(['fleet/a.ts -> server/b.ts']);
    expect(findUpward(file('database/a.ts', '../hub.ts'))).toHaveLength(1);
    expect(findUpward(file('fleet/a.ts', '../database/b.ts'))).toEqual([]);
    expect(findUpward(file('fleet/a.ts', '../keys/b.ts'))).toEqual([]);
  });

  it('give the whole hub to no subject but the heartbeat, which asks all others', () => {
    const taking = shipped.filter(({ path, text }) => rankOf(path) > 0 && /: Hub\b(?!\[)/.test(text));
    expect(new Set(taking.map(({ path }) => posix.dirname(path)))).toEqual(new Set([`${hub}operations/heartbeat`]));
  });

  it('have no cycle', () => {
    expect(findCycle(shipped)).toEqual([]);
  });

  it('are reported if they form a cycle', () => {
    const files = [
      { path: 'a.ts', text: "import { b } from './b.ts';" },
      { path: 'b.ts', text: "export { c } from './c/c.ts';" },
      { path: 'c/c.ts', text: "import type { A } from '../a.ts';" },
    ];
    expect(findCycle(files)).toEqual(['a.ts', 'b.ts', 'c/c.ts', 'a.ts']);
    expect(findCycle(files.slice(0, 2))).toEqual([]);
  });
});

describe('folders', () => {
  const shipped = repositoryFiles().filter(
    ({ path }) => /^packages\/(?!dashboard).*\/src\/.*\.ts$/.test(path) && !isTest(path),
  );
  const graphOf = (texts: Record<string, string>) =>
    readFolderGraph(Object.entries(texts).map(([path, text]) => ({ path: hub + path, text })));

  it('import values without a cycle, and only from their own layer and those below', () => {
    const graph = readFolderGraph(shipped);
    expect(graph.get(`${hub}operations/heartbeat`)).toContain(`${hub}fleet/liveness`);
    expect(findCycleIn(graph)).toEqual([]);
    expect(findHigherLayers(graph)).toEqual([]);
  });

  it.each([
    ["import { c } from '../a/c.ts';", 3],
    ["export * from '../a/c.ts';", 3],
    ["await import('../a/c.ts');", 3],
    ["import { c } from '../../legacy/old.ts';", 3],
    ["import type { C } from '../a/c.ts';", 0],
  ])('with %s form a cycle of length %i', (text, length) => {
    const graph = graphOf({
      'fleet/a/a.ts': "import { b } from '../b/b.ts';",
      'fleet/b/b.ts': text,
      'legacy/old.ts': "export { c } from '../fleet/a/c.ts';",
    });
    expect(findCycleIn(graph)).toHaveLength(length);
  });

  it('of the agent import values and types only from their own layer and those below, without a cycle', () => {
    const graph = readFolderGraph(
      shipped.filter(({ path }) => path.startsWith(agent)),
      { withTypes: true },
    );
    const isLayered = (folder: string) => !folder.endsWith('.ts') && !folder.startsWith(`${agent}internal`);
    const layered = new Map([...graph].filter(([folder]) => isLayered(folder)));
    expect([...layered.keys()].filter((folder) => rankOf(folder, agentLayers, agent) < 0)).toEqual([]);
    expect(findHigherLayers(layered, agentLayers, agent)).toEqual([]);
    expect(findCycleIn(layered)).toEqual([]);
    // Control: a type from a higher layer is reported.
    const upward = [{ path: `${agent}state/a.ts`, text: "import type { B } from '../loop/b.ts';" }];
    expect(findHigherLayers(readFolderGraph(upward, { withTypes: true }), agentLayers, agent)).toHaveLength(1);
  });

  it('of `service connect` call only the steps before them, and no command or output', () => {
    const graph = readFolderGraph(shipped.filter(({ path }) => path.startsWith(connect)));
    expect(graph.get(`${connect}prove`)).toContain(`${connect}change`);
    expect(findHigherLayers(graph, connectSteps, connect)).toEqual([]);
    expect([...graph.values()].flat().filter((folder) => /\/src\/(?:output|commands)\b/.test(folder))).toEqual([]);
    // Control: a plan that changes something is reported.
    const early = [{ path: `${connect}plan/a.ts`, text: "import { b } from '../change/b.ts';" }];
    expect(findHigherLayers(readFolderGraph(early), connectSteps, connect)).toHaveLength(1);
  });

  it('are reported if a subject calls an operation', () => {
    expect(findHigherLayers(graphOf({ 'fleet/a/a.ts': "import '../../operations/b/b.ts';" }))).toHaveLength(1);
    expect(findHigherLayers(graphOf({ 'operations/b/b.ts': "import '../../fleet/a/a.ts';" }))).toEqual([]);
  });
});

function findHigherLayers(graph: Graph, ranks = layers, root = hub): readonly string[] {
  const rank = (folder: string) => rankOf(folder, ranks, root);
  return [...graph].flatMap(([folder, targets]) =>
    targets
      .filter((target) => rank(target) >= 0 && rank(target) < rank(folder))
      .map((target) => `${folder} -> ${target}`),
  );
}

function findUpward(files: readonly SourceFile[]): readonly string[] {
  return files.flatMap((file) =>
    importsOf(file)
      // Each layer calls its own file in `legacy`, so only the rule against cycles applies there.
      .filter((target) => !target.startsWith(`${hub}legacy/`))
      .filter((target) => rankOf(target) < rankOf(file.path))
      .map((target) => `${file.path.slice(hub.length)} -> ${target.slice(hub.length)}`),
  );
}

/** The index of the file's level; -1 for entry points, which may import everything. */
function rankOf(path: string, ranks = levels, root = hub): number {
  return path.startsWith(root)
    ? ranks.findIndex((level) => level.includes(path.slice(root.length).split('/')[0] ?? ''))
    : -1;
}

function findCycle(files: readonly SourceFile[]): readonly string[] {
  return findCycleIn(new Map(files.map((file) => [file.path, importsOf(file)])));
}

/** Returns the first cycle, with the same path at both ends. */
function findCycleIn(targets: Graph): readonly string[] {
  const done = new Set<string>();
  const follow = (path: string, way: readonly string[]): readonly string[] => {
    if (way.includes(path)) return [...way.slice(way.indexOf(path)), path];
    if (done.has(path)) return [];
    for (const target of targets.get(path) ?? []) {
      const cycle = follow(target, [...way, path]);
      if (cycle.length > 0) return cycle;
    }
    done.add(path);
    return [];
  };
  for (const path of targets.keys()) {
    const cycle = follow(path, []);
    if (cycle.length > 0) return cycle;
  }
  return [];
}

/** Resolves the relative imports of a file. */
function importsOf({ path, text }: SourceFile): readonly string[] {
  return importedSpecifiers(parseModule(path, text).program)
    .filter((specifier) => specifier.startsWith('.'))
    .map((specifier) => posix.join(posix.dirname(path), specifier));
}
