/** What a proposal leaves open, and the entry that results from an operator's answers. */
import type { System } from '@rollcall/core/internal/credentials';
import type { Use } from '@rollcall/core/internal/declaring';
import type { DeclaredSecret } from '@rollcall/core/internal/fleet-file';
import type { Entry } from './propose.ts';

export interface Decision {
  /** `vendor`: it is sent, but Rollcall must not generate its values. */
  readonly use?: Use | 'vendor';
  readonly lifetime?: string | undefined;
  readonly list?: string | undefined;
  readonly database?: System | undefined;
  readonly issuer?: string | undefined;
  /** Only the password of the login rotates. */
  readonly isToken?: boolean;
}

/** No answer sets a schedule. */
export function decide(entry: Entry, decision: Decision): Entry {
  const token = decision.isToken ? entry.asToken : undefined;
  return { ...entry, ...token, secret: declare({ ...entry.secret, ...token?.secret }, decision) };
}

function declare(secret: DeclaredSecret, decision: Decision): DeclaredSecret {
  const { policy: _policy, use: _use, lifetime: _lifetime, list: _list, issuer: _issuer, format, ...rest } = secret;
  const { use = secret.use, lifetime, list, database, issuer } = decision;
  if (use === 'vendor') return { ...rest, use: 'sent', expires: 'never' };
  return {
    ...rest,
    ...(use && { use }),
    ...(lifetime && { lifetime }),
    ...(list && { list }),
    ...(format && { format }),
    ...(database && { database }),
    ...(issuer && { issuer }),
  };
}
