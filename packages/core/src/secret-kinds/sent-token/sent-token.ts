/**
 * A token or password that callers send and services check. The old version ends once probes show that every service
 * accepts the new one, and no service has seen the old one for a quiet window.
 */
import type { Participant } from '../../rotation/model/participant.ts';
import type { Requirements } from '../../rotation/requirements/check-requirements.ts';
import {
  everyCallerReturned,
  everyCallerSwitched,
  everyHostAdmitted,
  everyHostSearched,
  everyReaderKnown,
  everyTokenFileCurrent,
  everyTokenFileReloaded,
  everyVerifierAcceptsBoth,
  everyVerifierQuiet,
  everyVerifierRefusesRetiring,
  noCallerAtSilentVerifier,
} from '../../rotation/requirements/token-requirements.ts';
import type { SecretKind, Unsupported } from '../kind.ts';
import { findTokenItems } from './token-items.ts';

/** Verifiers are the replicas of the hub and the listeners of hosts. Callers are hosts and declared callers. */
export const ofToken: Requirements<Participant> = {
  planned: [everyCallerReturned, everyTokenFileReloaded],
  accept: [everyVerifierAcceptsBoth, everyTokenFileReloaded, everyHostAdmitted, everyReaderKnown],
  switch: [everyCallerSwitched],
  observe: [
    everyCallerSwitched,
    everyVerifierQuiet,
    everyTokenFileCurrent,
    everyHostSearched,
    noCallerAtSilentVerifier,
  ],
  disable: [everyVerifierRefusesRetiring, everyTokenFileReloaded],
  // A rollback disables the new version, so it has the same requirements.
  reverting: [
    everyCallerSwitched,
    everyVerifierQuiet,
    everyTokenFileCurrent,
    everyHostSearched,
    noCallerAtSilentVerifier,
  ],
  withdrawing: [everyVerifierRefusesRetiring, everyTokenFileReloaded],
};

/** A rehearsal reports every caller of the old version in observe, so programs must have reloaded before that phase. */
const ofRehearsal: Requirements<Participant> = { ...ofToken, switch: [everyCallerSwitched, everyTokenFileReloaded] };

export const sentToken: SecretKind<'shared_token'> = {
  name: 'shared_token',
  words: {
    label: 'shared token',
    meaning: 'programs send it, like a token or password',
    acceptedUntil: 'callers stop sending it',
    wait: (span) => `the quiet window of ${span}`,
  },
  takes: ['expires'],
  unsupported: {},

  source: 'hub',
  defaultFormat: 'rcf',

  plan: ({ blockers, quietWindowMs }) => ({ blockers, observeMs: quietWindowMs }),
  requirements: ({ reason }) => (reason === 'rehearsal' ? ofRehearsal : ofToken),
  searchedIn: ['observe', 'reverting'],
  findUnverified: findTokenItems,

  isSent: true,
  isCheckedElsewhere: false,
  keepsVersions: false,
  locksData: false,
  isAlwaysStrict: false,
};

const BY_HAND = 'a person must create and revoke each version';
const needsPerson: Readonly<Record<'rehearse' | 'schedule', Unsupported>> = {
  rehearse: { code: 'issuer_not_rehearsed', reason: BY_HAND },
  schedule: { code: 'not_supported', reason: BY_HAND },
};

/** A token whose versions an operator gets from its vendor. */
export const vendorKey: SecretKind<'issued_by_hand'> = {
  ...sentToken,
  name: 'issued_by_hand',
  words: { ...sentToken.words, label: 'issued by hand' },
  unsupported: needsPerson,
  source: 'operator',
};
