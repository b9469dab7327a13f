/**
 * The rotation rules for a token that callers send in requests. Callers switch to the new version once probes (test
 * requests) show that every verifier, a program that checks the token, accepts both versions. The old version can be
 * disabled once no verifier has seen it for the length of the quiet window.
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

/**
 * The requirements for finishing each phase. Besides the user's services, the verifiers include the hub's replicas and
 * the agents' listeners. The callers are hosts, and declared callers that have no agent.
 */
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

/**
 * The requirements for a rehearsal, a trial rotation that always rolls back. It reports every caller of the old version
 * during `observe`, so programs must have reloaded the token before that phase.
 */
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
