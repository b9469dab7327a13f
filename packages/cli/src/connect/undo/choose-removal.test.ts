import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { expect, it } from 'vitest';
import type { AgentSetup } from '../../services/local-agent.ts';
import { plainConnection } from '../records/connection.ts';
import { chooseRemoval, type Named } from './choose-removal.ts';

const setup = { main: { file: '/etc/rollcall/agent.yaml' } } as AgentSetup;
const record = { secrets: ['api'], keeps: [] };
const web = plainConnection(setup, { unit: 'web.service', name: 'web', files: ['/etc/web.env'] }, record);
const api = plainConnection(
  setup,
  { unit: 'api.service', name: 'api', files: ['/etc/api.env'], front: 'rollcall-front-api.service' },
  record,
);

function choose(name: string, facts: Partial<Named> = {}, force = false): string | undefined {
  const path = name.startsWith('/') ? name : undefined;
  return chooseRemoval({ name, path, strayFront: undefined, isGrant: false, ...facts }, [web, api], { force })?.kind;
}

it.each<[string, Partial<Named>, string | undefined]>([
  ['web', {}, 'unit'],
  ['web', { isGrant: true }, undefined],
  ['api', { isGrant: true }, 'unit'],
  ['/etc/other.env', {}, 'file'],
  ['other.service', {}, 'nothing'],
  ['other', {}, undefined],
  ['other', { strayFront: {} as FrontPlan }, 'front'],
])('takes %s with %j as: %s', (name, facts, kind) => {
  expect(choose(name, facts)).toBe(kind);
});

it('takes a file from its unit only with --force, and never the last one of a unit with a front', () => {
  const depends = expect.objectContaining({ code: 'unit_depends' });
  expect(() => choose('/etc/web.env')).toThrow(depends);
  expect(choose('/etc/web.env', {}, true)).toBe('file');
  expect(() => choose('/etc/api.env', {}, true)).toThrow(depends);
});
