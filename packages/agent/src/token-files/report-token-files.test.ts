import { utf8 } from '@rollcall/core/bytes';
import { programIdOfUnit } from '@rollcall/core/internal/units';
import { SecretBytes } from '@rollcall/core/keys';
import type { AgentStatusAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { durableState } from '../fleet.fixture.ts';
import type { AgentState } from '../state/agent-state.ts';
import type { HeldCertificate } from '../state/certificates.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import { reportTokenFiles, withTokenFiles } from './report-token-files.ts';
import { tokenAssignment, tokenText } from './token-file.fixture.ts';

it.each([
  ['the assigned token', tokenText(1), 1],
  ['a token that the owner of the file chose', 'chosen-by-the-owner-1234', null],
])('confirms a version only for the assigned value: %s', (_what, text, version) => {
  const file = { name: 'web', path: '/etc/web', secret: 'fleet', version: 1, revision: 1, state: 'reloaded' } as const;
  const { tokenFiles } = reportTokenFiles(
    [{ ...file, live: new SecretBytes('token', utf8(text)) }],
    new SecretBytes('host-key', new Uint8Array(32)),
    new Map([['fleet', tokenAssignment()]]),
  );
  expect(tokenFiles).toMatchObject([{ version }]);
});

it.each([
  [1, 'reloaded'],
  [2, 'unwritten'],
])('shows a file of revision 1 for an assignment of revision %i as %s', (revision, state) => {
  const file = { name: 'web', path: '/etc/web', secret: 'fleet', version: 1, revision: 1, state: 'reloaded' } as const;
  const durable = durableState({ assignments: new Map([['fleet', tokenAssignment({ revision })]]) });
  const status: Pick<AgentStatusAnswer, 'problems'> = { problems: [] };
  const { tokenFiles } = withTokenFiles(status as AgentStatusAnswer, [{ ...file, live: null }], {
    durable,
  } as AgentState);
  expect(tokenFiles).toMatchObject([{ state }]);
});

it.each([
  ['2026-03-01T11:59:59Z', {}, null],
  ['2026-03-01T12:00:01Z', {}, 'token_file_expired'],
  ['2026-03-01T11:59:59Z', { gaps: [{ code: 'path_mounted' as const }] }, 'token_file_mounted'],
])('at %s, a certificate that ends at noon with %j has the problem %s', (now, found, problem) => {
  const file = {
    name: 'tls',
    path: '/etc/tls',
    secret: '/listener',
    version: 1,
    revision: null,
    state: 'reloaded',
  } as const;
  const current = { notAfterMs: Date.parse('2026-03-01T12:00:00Z') } as HeldCertificate;
  const durable = durableState({ certificates: new Map([['listener', { current }]]) });
  const status: Pick<AgentStatusAnswer, 'problems' | 'now'> = { problems: [], now };
  const shown = withTokenFiles(status as AgentStatusAnswer, [{ ...file, ...found, live: null }], {
    durable,
  } as AgentState);
  expect(shown).toMatchObject({ tokenFiles: [{ problem }], problems: problem === null ? [] : [{ code: problem }] });
});

it('lists the units of a managed file that have crashed, but not one that was stopped', () => {
  const states = { 'a.service': 'up', 'b.service': 'crashed', 'c.service': 'stopped' };
  const programs = Object.entries(states).map(([unit, state]) => ({ id: programIdOfUnit(unit), state }));
  const file = { name: 'env', secret: 'fleet', units: Object.keys(states), programs } as unknown as TokenFileState;
  const status: Pick<AgentStatusAnswer, 'problems'> = { problems: [] };
  const shown = withTokenFiles(status as AgentStatusAnswer, [file], { durable: durableState({}) } as AgentState);
  expect(shown.tokenFiles?.[0]?.crashedUnits).toEqual(['b.service']);
});
