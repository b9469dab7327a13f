/** Tells the team of an adopted Secret which of its own workloads send a disabled version. */
import { isLastingName } from '../rotation/callers/pod-names.ts';
import { WORKLOAD_FIX } from '../wording/workloads.ts';
import { splitUri } from './places.ts';
import { NOTE_CHARACTERS, type Note } from './progress.ts';

/** Shorter than the time after which a warning is repeated, so a single refusal causes one Event. */
export const REFUSAL_SHOWN_MS: number = 600_000;
const NAMED = 3;

export function describeRefusals(
  { secret, uri }: { readonly secret: string; readonly uri: string },
  callers: readonly { readonly address: string }[],
): Note[] {
  const prefix = `${splitUri(uri).namespace}/`;
  const own = [...new Set(callers.map(({ address }) => address))].filter((one) => one.startsWith(prefix)).sort();
  if (own.length === 0) return [];
  const names = own.slice(0, NAMED).join(', ') + (own.length > NAMED ? ` and ${own.length - NAMED} more` : '');
  const text = `A caller was refused because it sent a disabled version of ${secret}: ${names}. ${WORKLOAD_FIX} An operator can see the details with \`rollcall secret show ${secret}\`.`;
  // Single pods and Jobs get new names, which would use up the Secret's Events.
  const key = `refused ${own.filter(isLastingName).join()}`.slice(0, NOTE_CHARACTERS);
  return [{ reason: 'CallerRefused', key, text: text.slice(0, NOTE_CHARACTERS), warnAfterMs: 0 }];
}
