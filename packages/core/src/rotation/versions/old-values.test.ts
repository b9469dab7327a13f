import { expect, it } from 'vitest';
import { acceptsBoth, participant, refusesOld } from '../model/participant.fixture.ts';
import type { Participant } from '../model/participant.ts';
import { evaluateOldValue, type OldValue, type OldValueFacts, withOldValue } from './old-values.ts';

const server = (changes: Partial<Participant> = {}) =>
  participant('web-1/api', { kind: 'service', probe: refusesOld, ...changes });
const vendor = server({ check: 'vendor' });
const both = server({ check: 'two_versions' });
const withSecondary = participant('web-2', {
  tokenFiles: [{ name: 'app', isCurrent: true, isReloaded: true, problem: null, hasSecondary: true }],
});

it.each<[string, OldValue['state'], Participant[], Partial<OldValueFacts>?]>([
  ['only a listener of an agent rejects it', 'unrevoked', [participant('web-1', { probe: refusesOld })]],
  ['there is only a health check', 'unrevoked', [server({ check: 'health' })]],
  ['one server still accepts it', 'unrevoked', [vendor, server({ probe: acceptsBoth })]],
  ['one server is not tested', 'unrevoked', [vendor, server({ probe: null })]],
  ['the server rejects every version', 'unrevoked', [server({ probe: { ...refusesOld, accepts: [] } })]],
  ['only an evicted host has tested it', 'unrevoked', [{ ...vendor, status: 'evicted' }]],
  ['the issuer has not seen it rejected', 'unrevoked', [vendor], { issuerTest: 'unknown' }],
  ['a probed service rejects it', 'rejected', [server()]],
  ['a front rejects it', 'rejected', [server({ check: 'front' })]],
  ['a server that switches with its host rejects it', 'rejected', [server({ check: 'one_version' })]],
  ['a server with a secondary rejects it', 'rejected', [both, withSecondary]],
  ['a check may reach a front', 'rejected', [both, server()], { isIssuedByHand: false }],
  ['a server that had both tokens from the operator rejects it', 'revoked', [both], { isIssuedByHand: false }],
  ['the vendor rejects it', 'revoked', [vendor]],
  ['a server that had both keys from the operator rejects it', 'revoked', [both]],
  ['the issuer has seen it rejected', 'revoked', [], { issuerTest: 'refused' }],
])('if %s, an old value is %s', (_, state, participants, facts = {}) => {
  expect(evaluateOldValue(1, { participants, isIssuedByHand: true, ...facts })).toBe(state);
});

it('keeps every reminder, and only the newest other values', () => {
  let values: OldValue[] = [{ version: 1, state: 'unrevoked' }];
  for (let version = 2; version <= 40; version += 1) values = withOldValue(values, { version, state: 'revoked' });
  expect([values.length, values[0]?.version, values[1]?.version]).toEqual([21, 1, 21]);
});
