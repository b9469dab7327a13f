/** When the owner of a vendor's key must act, and what to tell them. */

import { citeCommand } from '../remedies/fix.ts';
import { expiryMsOf } from '../secret-kinds/change-declaration.ts';
import { encodeTime } from '../time.ts';
import type { Use } from '../uses/declaration.ts';
import { formatAge } from './age.ts';

const NOTICE_MS = 30 * 86_400_000;

export interface ExpiryNotice {
  readonly reason: 'expiring' | 'expired' | 'expiry_unknown';
  readonly text: string;
}

export function evaluateExpiry(
  secret: string,
  { use, expires = 'never' }: { readonly use?: Use | undefined; readonly expires?: string | undefined },
  nowMs: number,
): ExpiryNotice | undefined {
  if (expires === 'unknown')
    return {
      reason: 'expiry_unknown',
      text: `The new version of ${secret} has no expiry date. ${adviseExpiry(secret)}`,
    };
  const atMs = expiryMsOf(expires);
  if (atMs === undefined || atMs - nowMs > NOTICE_MS) return undefined;
  const [reason, verb] = atMs > nowMs ? (['expiring', 'expires'] as const) : (['expired', 'expired'] as const);
  const unfix = use === 'fixed' ? `${citeCommand('secret declare', secret, '--use', 'sent')} and ` : '';
  const fix = `Get a new key, then run ${unfix}${citeCommand('rotation start', secret, '--value-file', 'FILE', '--expires', 'DATE')}.`;
  return { reason, text: `${secret} ${verb} ${formatAge(encodeTime(atMs), nowMs)} (${expires}). ${fix}` };
}

export function adviseExpiry(secret: string): string {
  return `Set its expiry to a date, or to "never": ${citeCommand('secret declare', secret, '--expires', 'DATE')}.`;
}
