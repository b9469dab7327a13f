import { describe, expect, it } from 'vitest';
import { riskCodes } from '../rotation/evidence/risks.ts';
import type { Phase } from '../rotation/model/phases.ts';
import { describeVerification } from '../wording/verification.ts';
import { bounded, groupOf, type RefusalRow } from './phase-evidence.ts';
import { type FinishedRotation, findVerificationGaps, type PhaseEnd, type VerificationGap } from './verification.ts';

function answer(who: string, result = 'refused'): RefusalRow {
  return { ...groupOf([who]), result, testedBy: 'agent', firstAt: null, lastAt: null };
}

const OWN = [answer('replica:local'), answer('web-1')];
const testing = (...rows: RefusalRow[]) => ({ refusals: bounded([...OWN, ...rows]) });
const passing = (code: string, who = 'web-1/api') => ({ risks: bounded([{ code, ...groupOf([who]) }]) });

/** A rotation of a token that one service has verified, except for the changes to each phase. */
function finished(changes: Partial<Record<Phase, Partial<PhaseEnd>>> = {}): FinishedRotation {
  const order = ['accept', 'switch', 'observe', 'disable', 'done'] as const;
  const phases = order.slice(0, -1).map((phase, at) => ({
    phase,
    next: order[at + 1] as Phase,
    because: 'no_blockers',
    risks: bounded([]),
    evicted: groupOf([]),
    ...(phase === 'disable' ? testing(answer('web-1/api')) : { refusals: null }),
    ...changes[phase],
  }));
  return { kind: 'token', reason: 'planned', excluded: [], cutOff: [], isPastDeadline: false, phases };
}

const codesOf = (rotation: FinishedRotation): string[] => findVerificationGaps(rotation).map(({ code }) => code);

describe('a token', () => {
  it.each(['web-1/api', 'issuer:db-1', 'verifier:billing'])('is verified by a test of %s', (who) => {
    expect(codesOf(finished({ disable: testing(answer(who)) }))).toEqual([]);
  });

  it('is not verified by the hub and the listeners, and gets that reason only once', () => {
    expect(codesOf(finished({ observe: passing('no_service'), disable: testing() }))).toEqual(['no_service']);
  });

  it.each(['accepted', 'unknown'])('is not verified if the old version is %s at one of its servers', (result) => {
    const disable = testing(answer('web-1/api'), answer('web-2/api', result));
    expect(findVerificationGaps(finished({ disable }))).toEqual([
      { code: 'refusal_unseen', who: groupOf(['web-2/api']) },
    ]);
  });

  it.each([
    [{ excluded: ['web-2'] }, ['excluded']],
    [{ excluded: ['caller:cron'] }, []],
    [{ cutOff: ['web-2'] }, ['cut_off']],
    [finished({ disable: { evicted: groupOf(['web-2']) } }), ['evicted']],
  ])('counts the hosts that were left behind (%#)', (changes, expected) => {
    expect(codesOf({ ...finished(), ...changes })).toEqual(expected);
  });

  it.each([
    ['accept', 'deadline_near'],
    ['observe', 'deadline'],
    ['observe', 'restored'],
  ] as const)('is not verified if %s ended because of %s', (phase, because) => {
    expect(findVerificationGaps(finished({ [phase]: { because } }))).toEqual([
      { code: 'phase_forced', phase, because },
    ]);
  });

  it('inherits the reasons of its first pass, without repeating one', () => {
    const inherited: VerificationGap[] = [{ code: 'excluded', who: groupOf(['off']) }, { code: 'not_recorded' }];
    expect(codesOf({ ...finished(), excluded: ['off'], inherited })).toEqual(['excluded', 'not_recorded']);
  });
});

describe('a risk', () => {
  it.each(['probe_missing', 'no_service', 'service_vanished', 'standby_unseen', 'a_code_of_a_later_agent'])(
    'about a server counts: %s',
    (risk) => {
      const gaps = findVerificationGaps(finished({ observe: passing(risk), disable: passing(risk) }));
      expect(gaps).toEqual([{ code: 'risks', risk, who: groupOf(['web-1/api']) }]);
    },
  );

  it.each(['usage_unreported', 'caller_unseen', 'one_version', 'connections_open', 'path_unreadable'])(
    'about callers or copies does not count: %s',
    (risk) => {
      expect(codesOf(finished({ observe: { ...passing(risk), because: 'unverified' } }))).toEqual([]);
    },
  );

  it('does not count once it is fixed', () => {
    expect(codesOf(finished({ accept: passing('no_service') }))).toEqual([]);
  });

  it('of open connections counts after a leak', () => {
    expect(codesOf({ ...finished({ disable: passing('connections_open') }), reason: 'leak' })).toEqual(['risks']);
  });

  it('that can be accepted in advance counts for a token only if it is in this list', () => {
    expect(riskCodes.filter((risk) => codesOf(finished({ observe: passing(risk) })).length > 0)).toEqual([
      'backend_exposed',
      'backend_unknown',
      'certificate_unprobed',
      'certificate_unreported',
      'coverage_unknown',
      'front_bypassed',
      'host_unconnected',
      'list_missing',
      'login_unproven',
      'names_unused',
      'no_program',
      'no_service',
      'probe_missing',
      'reader_unconnected',
      'reencryption_partial',
      'reencryption_unproven',
      'service_vanished',
      'standby_unseen',
      'store_unread',
    ]);
  });
});

describe('missing evidence', () => {
  const { phases } = finished();

  it.each([
    ['no phase', []],
    ['only the last phase', phases.slice(-1)],
    ['a damaged record', [null, ...phases.slice(2)]],
    ['no tests', finished({ disable: { refusals: null } }).phases],
  ])('is a reason: %s', (_name, recorded) => {
    expect(codesOf({ ...finished(), phases: recorded })).toEqual(['not_recorded']);
  });

  it('includes rows for which the record had no room', () => {
    expect(codesOf(finished({ observe: { risks: { rows: [], omitted: 1 } } }))).toEqual(['rows_omitted']);
  });
});

describe('other kinds', () => {
  it('verifies a key without a server', () => {
    expect(codesOf({ ...finished({ disable: testing() }), kind: 'key' })).toEqual([]);
  });

  it.each([
    ['key', ['phase_forced']],
    ['token', []],
    ['master_key', []],
  ] as const)('judges a leaked %s whose deadline passed in the disable phase', (kind, expected) => {
    expect(codesOf({ ...finished(), kind, reason: 'leak' })).toEqual([]);
    expect(codesOf({ ...finished(), kind, reason: 'leak', isPastDeadline: true })).toEqual(expected);
  });

  it.each(['no_program', 'list_missing', 'reencryption_unproven', 'path_unreadable'])(
    'does not verify a key with %s',
    (risk) => {
      expect(codesOf({ ...finished({ observe: passing(risk), disable: testing() }), kind: 'key' })).toEqual(['risks']);
    },
  );

  it.each([
    ['master_key', 'observe', []],
    ['master_key', 'switch', ['phase_forced']],
    ['authority', 'observe', ['phase_forced']],
    ['auth_method', 'observe', ['phase_forced']],
  ] as const)('judges the %s after a deadline in %s', (kind, phase, expected) => {
    const rotation = finished({ [phase]: { because: 'window_closed' }, disable: { refusals: null } });
    expect(codesOf({ ...rotation, kind })).toEqual(expected);
  });
});

describe('the descriptions of the reasons', () => {
  it('name the first participants, and count the others', () => {
    const who = groupOf(['a', 'b/api', 'c', 'd', 'e']);
    expect(describeVerification('fleet', [{ code: 'excluded', who }], (word) => `<${word}>`)).toMatchObject({
      verified: false,
      reasons: [{ code: 'excluded', text: 'The rotation did not wait for <a>, <api on b>, <c> and 2 more.' }],
    });
  });

  it('keep a reason that a later release has stored', () => {
    const risk = { code: 'risks', risk: 'list_missing', who: { names: ['a'], count: 1 } } as const;
    expect(describeVerification('fleet', [risk]).reasons[0]?.nextStep).toContain('`rollcall rotation plan fleet`');
    const { verified, reasons } = describeVerification('fleet', [
      { code: 'later_reason' } as unknown as VerificationGap,
    ]);
    expect([verified, reasons[0]?.code]).toEqual([false, 'later_reason']);
  });
});
