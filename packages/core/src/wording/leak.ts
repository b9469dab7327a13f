/** Advice during a leak, when any caller or holder of the old version may be the intruder. */
import { citeCommand } from '../remedies/fix.ts';
import { decide, type Remedy } from '../remedies/remedy.ts';

export const MAY_BE_INTRUDER: string = 'This may be the intruder. Give the new version only to programs that you know.';

/** The codes whose usual fix gives the new version to a program. */
const ABOUT_HOLDERS: ReadonlySet<string> = new Set([
  'old_version_used',
  'old_version_counted',
  'old_login_connected',
  'caller_not_switched',
  'caller_ambiguous',
  'copy_found',
]);

interface Leak {
  readonly secret: string;
  readonly reason: string;
  readonly phase: string;
  readonly from: number;
  readonly to: number;
}

/** Marks the items whose advice must warn of the intruder. */
export function markLeaked<Item extends { readonly code: string; readonly version?: number }>(
  items: readonly Item[],
  { reason, to }: Pick<Leak, 'reason' | 'to'>,
): readonly Item[] {
  if (reason !== 'leak') return items;
  return items.map((item) =>
    ABOUT_HOLDERS.has(item.code) && item.version !== to ? { ...item, isLeaked: true } : item,
  );
}

/** Returns the remedy for a caller or a copy of a leaked version, which must not give the new version to the intruder. */
export function remedyAfterLeak(code: string, usual: Remedy): Remedy {
  // The usual fix of a copy only says where to look.
  if (code === 'copy_found') return decide`${MAY_BE_INTRUDER} ${usual.text}`;
  return decide`${MAY_BE_INTRUDER} If the program is yours, make it use the current version. Otherwise, it is locked out at the deadline.`;
}

/** Before the observe phase, the hub refuses a deadline that would lock out hosts. */
export function describeEarlierDeadline({ secret, reason, phase, from }: Leak): string | undefined {
  if (reason !== 'leak' || phase !== 'observe') return undefined;
  return `To lock out everyone who still has the leaked version ${from}, disable that version immediately: ${citeCommand('rotation set-deadline', secret, '--until', '0s')}.`;
}
