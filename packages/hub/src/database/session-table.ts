/** The type of the table `sessions`. */
import type { OperatorRole } from '@rollcall/protocol';

/** A one-time link to the dashboard, or the session that it was exchanged for. */
export interface SessionsTable {
  /** The keyed digest of a link's code, or of a session's cookie and CSRF token together, in hex. */
  digest: string;
  kind: 'link' | 'session';
  name: string;
  role: OperatorRole;
  /** How the person got the link: `unix-socket`, `operator-token` or `oidc`. */
  auth_method: string;
  /** The operator token that created the link. The row is valid only while that token is. */
  token_digest: Uint8Array | null;
  /** The row is valid only in this epoch, so a restore ends it. */
  epoch: number;
  expires_at: number;
  mac: Uint8Array;
}
