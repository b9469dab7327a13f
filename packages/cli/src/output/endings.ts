/** Secrets whose current version ends, and what to do about each. */
import { describeEnding, printable } from '@rollcall/core/wording';
import type { EndingRow } from '@rollcall/protocol';
import { type View, wrap } from './page.ts';

export function formatEndings(endings: readonly EndingRow[] = [], view: View): string[] {
  return endings.flatMap((ending) => ['', ...wrap(printable(describeEnding(ending)), view.width).map(view.style.warn)]);
}
