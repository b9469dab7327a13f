/** The result of a rehearsal in words, for the command line and the dashboard. */
import { countOf } from './phrases.ts';
import { printable } from './printable.ts';
import type { Problem } from './problems.ts';

export function resultOf({ outcome, found }: { readonly outcome: string | null; readonly found: number }): string {
  if (outcome === 'completed') return found === 0 ? 'passed' : countOf(found, 'finding');
  const result = printable(outcome ?? 'running');
  return found === 0 ? result : `${result}, ${countOf(found, 'finding')}`;
}

/** Replaces the usual text for a caller, which says when the phase can end. Other findings keep their text. */
export function describeFinding({ code, userAgent, address, version }: Problem): string | undefined {
  if (code !== 'old_version_used') return undefined;
  const caller = `${userAgent || 'A program'} at ${address}`;
  return printable(`${caller} still sent version ${version}, and would have been cut off. Make it read a token file.`);
}
