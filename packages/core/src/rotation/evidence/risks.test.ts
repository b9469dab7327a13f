import { expect, it } from 'vitest';
import { findUnverified } from '../../legacy/secret-kinds.ts';
import { unverifiedAdvice } from '../../wording/unverified.ts';
import { nothingSkipped, participant, service, tokenRotation } from '../model/participant.fixture.ts';
import { decideRisks } from './accept.ts';
import { withoutAccepted } from './accepted-blockers.ts';
import { findRiskIn, findRiskProblem, lastingScope, MAX_RISKS, riskCodes } from './risks.ts';

const author = { by: 'ops', atMs: 1 };
const risk = (code: string, scope: string) => ({ code, for: scope, reason: 'known' });
const accepting = (code: string, scope: string) => ({
  acceptances: decideRisks([], [risk(code, scope)], author).acceptances,
  poolOf: (host: string) => (host === 'a' ? 'web' : null),
  callersBehind: [],
  hasLostCallers: false,
});

it.each([
  ['all', 'a/api a/db b/api pool:web/api'],
  ['service:api', 'a/api b/api pool:web/api'],
  ['pool:web', 'a/api a/db pool:web/api'],
  ['pool:web/api', 'a/api pool:web/api'],
  ['a', 'a/api a/db'],
  ['b/api', 'b/api'],
  ['pool:we', ''],
])('the scope %s covers: %s', (scope, covered) => {
  const find = findRiskIn(accepting('log_truncated', scope));
  const all = ['a/api', 'a/db', 'b/api', 'pool:web/api'];
  expect(all.filter((who) => find('log_truncated', who)).join(' ')).toBe(covered);
  expect(all.filter((who) => find('log_lost', who))).toEqual([]);
});

it('leaves out only faults, mere warnings and callers of the old version', () => {
  expect(
    Object.keys(unverifiedAdvice)
      .filter((code) => !riskCodes.includes(code))
      .sort()
      .join(' '),
  ).toBe(
    'caller_ambiguous caller_not_switched dependents_forgotten file_copy_undecided file_reverted jwt_key_recent log_malformed log_unreadable login_untested path_mounted ' +
      'path_shared period_missed store_excluded store_orphaned token_not_held token_too_long usage_incomplete usage_refused',
  );
});

it.each([
  ['old_version_used', 'all', 'code'],
  ['constructor', 'all', 'code'],
  ['no_service', 'pool:web', 'for'],
  ['log_lost', 'service:', 'for'],
  ['log_lost', 'a/b/c', 'for'],
  ['log_lost', '*', 'for'],
])('refuses %s for %s', (code, scope, field) => {
  expect(findRiskProblem(risk(code, scope))?.field).toBe(field);
});

it.each([
  ['log_lost', 'a/api', 'service:api'],
  ['log_lost', 'pool:web/api', 'pool:web/api'],
  ['log_lost', 'a/$(id)', 'all'],
  ['standby_unseen', 'issuer:a', 'all'],
  ['usage_unreported', 'verifier:billing', 'verifier:billing'],
])('suggests a scope that covers %s of %s', (code, who, scope) => {
  expect(lastingScope({ code, who })).toBe(scope);
  expect(findRiskIn(accepting(code, scope))(code, who)).toBeDefined();
});

it('suggests no lasting acceptance of pending edits', () => {
  expect(lastingScope({ code: 'edit_pending', who: 'a' })).toBeUndefined();
});

it('keeps unchanged risks and single items, up to the limit', () => {
  const single = { ...author, code: 'log_lost', reason: 'once', items: [{ who: 'a/api', detail: '/log' }] };
  const risks = Array.from({ length: MAX_RISKS }, (_, at) => risk('log_lost', `host-${at}`));
  const { acceptances } = decideRisks([single], risks, author);
  expect(decideRisks(acceptances, risks, { by: 'ci', atMs: 2 })).toEqual({ acceptances, added: [], withdrawn: [] });
  expect(decideRisks(acceptances, [], author).acceptances).toEqual([single]);
  expect(() => decideRisks([], [...risks, risk('log_lost', 'all')], author)).toThrow('in advance');
});

it.each(['planned', 'leak'] as const)('passes open connections in disable, except after a leak: %s', (reason) => {
  const participants = [service('a/api', { gaps: [{ code: 'connections_open', version: 1 }] })];
  const items = findUnverified(tokenRotation('disable', { reason }), {
    ...accepting('connections_open', 'all'),
    participants,
  });
  expect(items.map(({ accepted }) => accepted === undefined)).toEqual([reason === 'leak']);
});

it('passes an unreadable path, but no copy on that host', () => {
  const skipped = [{ place: '/root', reason: 'unreadable', dismissed: null }] as const;
  const scan = { ...nothingSkipped, skipped, askedAtMs: 0, copies: [], more: 0, gaps: [] };
  const evidence = { ...accepting('path_unreadable', 'pool:web'), participants: [participant('a', { scan })] };
  const blockers = (['path_unreadable', 'copy_found'] as const).map((code) => ({ who: 'a', code, sinceMs: 0 }));
  expect(withoutAccepted(blockers, evidence)).toMatchObject([{ code: 'copy_found' }]);
  expect(findUnverified(tokenRotation('observe'), evidence)).toMatchObject([
    { code: 'path_unreadable', accepted: author },
  ]);
});
