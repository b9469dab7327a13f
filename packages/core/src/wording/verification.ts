/** The sentences that say why a finished rotation is not verified. */

import { citeCommand } from '../remedies/fix.ts';
import type { Group } from '../report/phase-evidence.ts';
import type { VerificationGap } from '../report/verification.ts';
import { nameOf } from './problem.ts';

export interface Verification {
  readonly verified: boolean;
  readonly reasons: { readonly code: string; readonly text: string; readonly nextStep?: string }[];
}

/** Formats a word that a host may have chosen, such as the name of a service. */
type Quote = (word: string) => string;

const NAMES_IN_TEXT = 3;
const DEADLINES: ReadonlySet<string> = new Set(['deadline', 'deadline_near', 'window_closed']);
const CONNECT =
  'Before the next rotation, add a test with `rollcall service connect UNIT --check COMMAND`. As UNIT, specify the server, or a client if the server stores only a hash of the secret.';

/** Returns the result in the form that the API shows. */
export function describeVerification(
  secret: string,
  gaps: readonly VerificationGap[],
  quote: Quote = (word) => word,
): Verification {
  return {
    verified: gaps.length === 0,
    reasons: gaps.map((gap) => ({ code: gap.code, ...describeGap(secret, gap, quote) })),
  };
}

function describeGap(secret: string, gap: VerificationGap, quote: Quote): { text: string; nextStep?: string } {
  switch (gap.code) {
    case 'not_recorded':
      return {
        text: 'The hub has no complete record of the tests, for example because an earlier release, a restore or another rotation finished this rotation.',
      };
    case 'rows_omitted':
      return { text: 'The record of the tests is incomplete, because there were too many servers and risks to store.' };
    case 'no_service':
      return {
        text: 'No server was tested, so nothing shows that the new version works or that the old one is rejected.',
        nextStep: CONNECT,
      };
    case 'phase_forced':
      return {
        text: `${DEADLINES.has(gap.because) ? 'A deadline' : 'An operator or a restore'} ended the ${gap.phase} phase before its evidence was complete.`,
      };
    case 'cut_off':
      return { text: `The old version was disabled before ${listNames(gap.who, quote)} had switched.` };
    case 'health_only':
      return {
        text: `A check also succeeds with a wrong value, so it does not show which versions are accepted: ${listNames(gap.who, quote)}.`,
        nextStep: 'Connect that program again, with a --check command that fails without the correct secret.',
      };
    case 'paused':
      return {
        text: `A program was paused during the rotation: ${listNames(gap.who, quote)}.`,
        nextStep: 'Run `rollcall service check` on its host, which also shows how to resume a paused program.',
      };
    case 'excluded':
      return {
        text: `The rotation did not wait for ${listNames(gap.who, quote)}.`,
        nextStep: 'Check that each of them uses the new version.',
      };
    case 'evicted':
      return {
        text: `Evicted hosts were not tested, and may still accept the old version: ${listNames(gap.who, quote)}.`,
        nextStep: 'Shut down each of these hosts, and then run `rollcall host remove HOST`.',
      };
    case 'refusal_unseen':
      return {
        text: `No test showed that the new version is accepted and the old one rejected by ${listNames(gap.who, quote)}.`,
        nextStep: 'Test both versions there yourself.',
      };
    case 'risks':
      return {
        text: `The rotation continued with the risk ${quote(gap.risk)} for ${listNames(gap.who, quote)}.`,
        nextStep:
          gap.risk === 'probe_missing' || gap.risk === 'no_service'
            ? CONNECT
            : `To see how to remove the risk, run ${citeCommand('rotation plan', secret)}.`,
      };
    default:
      // A later release has stored this reason.
      return { text: 'This release cannot show the reason.' };
  }
}

function listNames({ names, count }: Group, quote: Quote): string {
  const shown = names.slice(0, NAMES_IN_TEXT).map((name) => quote(nameOf(name)));
  return shown.join(', ') + (count > shown.length ? ` and ${count - shown.length} more` : '');
}
