/** The name under which an operator accepts one caller's last call with the old version, and nothing else. */

/** A caller's item can change from one of these codes to the other without a further call with the old version. */
export const CALLER_CODES: readonly string[] = ['caller_not_switched', 'caller_ambiguous'];

interface CallerItem {
  readonly code: string;
  readonly address?: string | undefined;
  readonly userAgent?: string | undefined;
  /** The time of the call, as in the hub's responses. */
  readonly at?: string | undefined;
  /** The number of its runs with the old version, if there are several. */
  readonly count?: number | undefined;
}

/**
 * Returns a name for `rotation accept`, such as `192.0.2.7 curl/8.5.0 at 2027-01-06T05:40:00.123Z`, or `undefined` if the
 * item is not about an unsettled caller. The caller's next call has another name, so a job that runs again is never covered.
 * A caller with several runs has no such name either, because the earlier runs may belong to a job that also uses curl.
 */
export function nameLastCall({ code, address, userAgent, at, count }: CallerItem): string | undefined {
  if (count !== undefined) return undefined;
  if (!CALLER_CODES.includes(code) || address === undefined || at === undefined) return undefined;
  return [address, userAgent, 'at', at].filter(Boolean).join(' ');
}
