/** What the engine relies on in every kind. A new kind is tested here once `profiles.ts` lists it. */
import { describe, expect, it } from 'vitest';
import { participant, tokenRotation } from '../rotation/model/participant.fixture.ts';
import { isEndingPhase, isRunning, type Phase, phases } from '../rotation/model/phases.ts';
import { findBlockersOf } from '../rotation/requirements/find-blockers.ts';
import { chooseKind, secretKinds } from './kinds.ts';
import { uses } from './profiles.ts';

const running = (Object.keys(phases) as Phase[]).filter((phase) => isRunning({ phase }));
const policy = { quietWindowMs: 1_000, reportedWithinMs: 1_000 };

describe.for(secretKinds)('$name', (kind) => {
  const codesIn = (phase: Phase) => {
    const participants = [participant('web-1', { scan: null })];
    const observations = { hosts: [], participants, replicas: [], verifyUntilMs: null };
    return findBlockersOf(kind, tokenRotation(phase), observations, policy, 0).map(({ code }) => code);
  };

  it('waits for a scan in exactly the phases in which the hub requests one', () => {
    expect(running.filter((phase) => codesIn(phase).includes('scan_pending'))).toEqual(
      running.filter((phase) => kind.searchedIn.includes(phase)),
    );
  });

  it('scans for copies before a version is disabled', () => {
    expect(kind.searchedIn).toEqual(expect.arrayContaining(running.filter((phase) => isEndingPhase({ phase }))));
  });

  it('can be scheduled only if the hub or an issuer creates its versions', () => {
    expect(kind.unsupported.schedule === undefined).toBe(kind.source === 'hub' || kind.source === 'issuer');
  });

  it('keeps every version if data needs the one that wrote it', () => {
    expect(kind.locksData && !kind.keepsVersions).toBe(false);
  });
});

it('gives each use a kind and a name of its own', () => {
  expect(new Set(uses.map((use) => chooseKind({ use }).name)).size).toBe(uses.length);
});

it.for([
  [{}, 'shared_token', false],
  [{ isFromVendor: true }, 'issued_by_hand', false],
  [{ use: 'fixed', isFromVendor: true }, 'fixed', false],
  [{ issuedBy: 'issuer', isFromVendor: true }, 'issued', true],
  [{ issuedBy: 'operator' }, 'issued_by_hand', true],
] as const)('takes %j for %s', ([facts, name, isCheckedElsewhere]) => {
  expect(chooseKind(facts)).toMatchObject({ name, isCheckedElsewhere });
});
