import { expect, it } from 'vitest';
import { findUnconnected, type Program } from './attribute-copies.ts';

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
  ['is a job', { daemon: undefined }, []],
])('judges a reader of a managed file that %s', (_what, { reloads, isStale = true, ...program }, versions) => {
  const request = { tokens, paths: [], excluded: [], managed: [{ path: '/a', secret: 'api', reloads }] };
  const found = findUnconnected(
    [{ secret: 'api', version: 3, place: '/a' }],
    [{ ...web, ...program }],
    request,
    () => isStale,
  );
  expect(found.map(({ version }) => version)).toEqual(versions);
});
