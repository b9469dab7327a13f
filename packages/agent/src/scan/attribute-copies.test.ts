import { expect, it } from 'vitest';
import { attributeCopies, findUnconnected, type Program, withoutConnected } from './attribute-copies.ts';

const web: Program = { kind: 'unit', name: 'web.service', daemon: 7, sourceOf: () => 'file' };
const tokens = (['disabled', 'outgoing', 'sent'] as const).map((use, at) => ({
  secret: 'api',
  version: at + 1,
  text: `token-${at}`,
  use,
}));

it.each<[string, Partial<Program> & { reloads?: string; isStale?: boolean }, number[]]>([
  ['has read it before the switch', {}, [2]],
  ['has read it since', { isStale: false }, [3]],
  ['is not the unit that restarts', { reloads: 'worker' }, [2]],
  ['restarts with it', { reloads: 'web' }, []],
  ['may get its signal', { reloads: 'any' }, []],
  ['runs under Rollcall', { kind: 'wrapped' }, []],
  ['runs under Rollcall for another secret', { kind: 'wrapped', wraps: () => false }, [2]],
  ['has got it as a variable, and has overwritten that', { sourceOf: () => 'environment' }, [2]],
  ['is a job', { daemon: undefined }, []],
])('evaluates a reader of a managed file that %s', (_what, { reloads, isStale = true, ...program }, versions) => {
  const request = { tokens, paths: [], excluded: [], managed: [{ path: '/a', secret: 'api', reloads }] };
  const found = findUnconnected(
    [{ secret: 'api', version: 3, place: '/a' }],
    [{ ...web, ...program }],
    request,
    () => isStale,
  );
  expect(found.map(({ version }) => version)).toEqual(versions);
});

it.each([
  ['web', [2]],
  ['worker', [2, 3]],
])('if a managed file restarts %s, the processes of web count with the versions %j', (reloads, versions) => {
  const request = { tokens, paths: [], excluded: [], managed: [{ path: '/a', secret: 'api', reloads }] };
  const processes = [2, 3].map((version) => ({ secret: 'api', version, place: 'web', pid: version }));
  const kept = withoutConnected(processes, [{ secret: 'api', version: 3, place: '/a' }], [web], request);
  expect(kept.map(({ version }) => version)).toEqual(versions);
});

it.each<[string, Program['kind'], string[], number[]]>([
  ['is not connected', 'unit', [], [2, 3]],
  ['is connected', 'unit', ['/a'], [2]],
  ['runs under a wrapper', 'wrapped', [], [2]],
])('if a unit %s, the copies that its start has made count with these versions', (_what, kind, files, versions) => {
  const setup = { tokens, managed: [{ path: '/a', secret: 'api' }], units: [{ unit: 'web.service', files }] };
  const copies = [2, 3].map((version) => ({ secret: 'api', version, place: '/run/web/a', fileKind: 'runtime' }));
  const kept = withoutConnected(copies, [{ secret: 'api', version: 3, place: '/a' }], [{ ...web, kind }], setup);
  expect(kept.map(({ version }) => version)).toEqual(versions);
});

it.each([
  ['any', [2]],
  [undefined, [2, 3]],
])('if the source of a map reloads %s, the map counts with the versions %j', (reloads, versions) => {
  const maps = [2, 3].map((version) => ({ secret: 'api', version, place: '/a.db', fileKind: 'map' }));
  const setup = { tokens, managed: [{ path: '/a', secret: 'api', reloads }] };
  const kept = withoutConnected(maps, [{ secret: 'api', version: 3, place: '/a' }], [], setup);
  expect(kept.map(({ version }) => version)).toEqual(versions);
});

it.each<[string[] | undefined, number[]]>([
  [undefined, [2]],
  [['api'], [2]],
  [['other'], [2, 3]],
])(
  'if a Compose service is connected for %j, its stopped container counts with the versions %j',
  (secrets, versions) => {
    const name = 'compose:shop/web';
    const setup = { tokens, units: [{ unit: name, files: ['/a'], ...(secrets && { secrets }) }] };
    const copies = [2, 3].map((version) => ({ secret: 'api', version, place: name }));
    const kept = withoutConnected(copies, [{ secret: 'api', version: 3, place: '/a' }], [{ ...web, name }], setup);
    expect(kept.map(({ version }) => version)).toEqual(versions);
  },
);

it.each<[Partial<Program>, true | undefined]>([
  [{ kind: 'unit' }, true],
  [{ kind: 'unit', daemon: undefined }, undefined],
  [{ kind: 'container', addresses: [':80'] }, true],
  [{ kind: 'container' }, undefined],
])('marks the reader %j as unconnected: %s', (program, holds) => {
  const copies = [{ secret: 'api', version: 3, place: '/a' }];
  const [copy] = attributeCopies(copies, [{ ...web, ...program }], { tokens, hasSystemd: true });
  expect(copy?.readers?.[0]?.isUnconnected).toBe(holds);
});
