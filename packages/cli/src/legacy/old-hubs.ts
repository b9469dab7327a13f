/** Each function returns the hub's own judgment, and derives it only if an earlier release has sent none. */

import { findOutlook, type Outlook } from '@rollcall/core/internal/outlook';
import type { HubStatusAnswer, RotationStatus, UnverifiedRow } from '@rollcall/protocol';
import { formatNames } from '../output/page.ts';

export function outlookOf(status: RotationStatus): Outlook {
  return status.outlook ?? findOutlook(status);
}

/** An older hub knows only one kind of unverified item, and has a separate list for it. */
export function unverifiedOf({ rotation, unverified, callersBehind }: RotationStatus): UnverifiedRow[] {
  if (unverified !== undefined || rotation.phase !== 'observe') return unverified ?? [];
  const item = { code: 'caller_not_switched', version: rotation.from, since: rotation.startedAt };
  return callersBehind.map(({ verifier: who, address, userAgent, at }) => ({ ...item, who, address, userAgent, at }));
}

export function lenienceOf({ lenient, unverifiedWarns }: HubStatusAnswer): readonly string[] {
  if (lenient !== undefined || unverifiedWarns === undefined) return lenient ?? [];
  const { secrets } = unverifiedWarns;
  const scope = secrets === undefined ? 'all secrets' : `the secrets from before 0.3.0: ${formatNames(secrets)}`;
  return [`Unverified items only warn for ${scope}. To make them stop rotations, set \`unverified: stop\` on the hub.`];
}
