/**
 * The old version of a token ends once probes show that every service accepts the new one, and no service has seen the
 * old one for a quiet window.
 */
import type { Participant } from '../../rotation/model/participant.ts';
import type { Requirements } from '../../rotation/requirements/check-requirements.ts';
import {
  everyCallerReturned,
  everyCallerSwitched,
  everyCheckPassed,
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
import type { KindRules } from '../kind.ts';
import { findTokenItems } from './token-items.ts';

/** Verifiers are the replicas of the hub and the listeners of hosts. Callers are hosts and declared callers. */
export const ofToken: Requirements<Participant> = {
  planned: [everyCallerReturned, everyTokenFileReloaded],
  accept: [everyVerifierAcceptsBoth, everyTokenFileReloaded, everyHostAdmitted, everyReaderKnown],
  switch: [everyCallerSwitched, everyCheckPassed],
  observe: [
    everyCallerSwitched,
    everyCheckPassed,
    everyVerifierQuiet,
    everyTokenFileCurrent,
    everyHostSearched,
    noCallerAtSilentVerifier,
  ],
  disable: [everyVerifierRefusesRetiring, everyTokenFileReloaded],
  // A rollback disables the new version, so it has the same requirements.
  reverting: [
    everyCallerSwitched,
    everyCheckPassed,
    everyVerifierQuiet,
    everyTokenFileCurrent,
    everyHostSearched,
    noCallerAtSilentVerifier,
  ],
  withdrawing: [everyVerifierRefusesRetiring, everyTokenFileReloaded],
};

/** A rehearsal reports every caller of the old version in observe, so programs must have reloaded before that phase. */
const ofRehearsal: Requirements<Participant> = {
  ...ofToken,
  switch: [everyCallerSwitched, everyCheckPassed, everyTokenFileReloaded],
};

export const tokenRules: KindRules = {
  plan: ({ blockers, quietWindowMs }) => ({ blockers, observeMs: quietWindowMs }),
  requirements: ({ reason }) => (reason === 'rehearsal' ? ofRehearsal : ofToken),
  searchedIn: ['observe', 'reverting'],
  findUnverified: findTokenItems,
};
