/** Sorts what would stop an automatic rotation into what an operator may settle at its start, and what needs a fix. */
import { lastingScope } from '@rollcall/core/internal/risks';
import type { PlanAnswer, UnverifiedRow } from '@rollcall/protocol';

export interface Offer {
  readonly code: string;
  readonly secrets: readonly {
    readonly secret: string;
    readonly items: readonly UnverifiedRow[];
    readonly scopes: readonly string[];
  }[];
}

export interface ForeseenStops {
  readonly offers: readonly Offer[];
  readonly toFix: readonly { readonly secret: string; readonly items: readonly UnverifiedRow[] }[];
}

/** Accepting these could lose data, or leave a program without a version that works. That takes a command of its own. */
const NEVER_OFFERED =
  /^(?:reencryption_\w+|no_program|(?:reader|host)_unconnected|edit_pending|login_unproven|front_bypassed|caller_unseen|service_vanished|names_unused)$/;

export function foreseeStops(plans: readonly PlanAnswer[], excluded: readonly string[]): ForeseenStops {
  const isExcluded = (who: string): boolean => excluded.some((one) => who === one || who.startsWith(`${one}/`));
  // Without a list, a key that signs loses only its signatures.
  const harmless = new Set(plans.flatMap(({ kind, unverified }) => (kind === 'signing_key' ? unverified : [])));
  const isOffered = (item: UnverifiedRow): boolean =>
    (item.code === 'list_missing' ? harmless.has(item) : !NEVER_OFFERED.test(item.code)) &&
    lastingScope(item) !== undefined;
  const open = plans.map(({ secret, unverified }) => ({
    secret,
    // An item about a caller's last request belongs to an earlier rotation.
    items: unverified.filter(({ accepted, address, who }) => !accepted && address === undefined && !isExcluded(who)),
  }));
  const pick = (test: (item: UnverifiedRow) => boolean): ForeseenStops['toFix'] =>
    open.map(({ secret, items }) => ({ secret, items: items.filter(test) })).filter(({ items }) => items.length > 0);
  const codes = new Set(pick(isOffered).flatMap(({ items }) => items.map(({ code }) => code)));
  const offers = [...codes].map((code) => ({
    code,
    secrets: pick((item) => item.code === code && isOffered(item)).map((one) => ({
      ...one,
      scopes: [...new Set(one.items.flatMap((item) => lastingScope(item) ?? []))],
    })),
  }));
  return { offers, toFix: pick((item) => !isOffered(item)) };
}
