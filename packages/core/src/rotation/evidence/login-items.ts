/** Items about database logins that only warn. */
import type { Participant } from '../model/participant.ts';

interface LoginItem {
  readonly who: string;
  readonly code: string;
  readonly place?: string;
  readonly warning?: string | undefined;
}

const UNTESTED = 'Its programs may use a different network than the agent, or a client certificate.';
const OLD_ISSUER =
  'The issuer was set before Rollcall 0.4.0. To make this item stop rotations, set `unverified: stop` on the hub.';
/** Rotations of 0.3 passed without these questions. */
const NEWER_CODES = ['pooler_unseen', 'login_unproven'];

export function ofUntestedLogin({ id, loginTest }: Participant): LoginItem[] {
  const place = loginTest?.untested;
  return place === undefined ? [] : [{ who: id, code: 'login_untested', place, warning: UNTESTED }];
}

export function forOldIssuer<Item extends Pick<LoginItem, 'code' | 'warning'>>(item: Item): Item {
  return NEWER_CODES.includes(item.code) ? { ...item, warning: OLD_ISSUER } : item;
}
