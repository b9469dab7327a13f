import { RollcallError } from '@rollcall/core/errors';

/** `reason` may be a whole sentence of a server. */
export function setupFailure(reason: string, hint?: string): RollcallError {
  return new RollcallError('issuer_setup_failed', { reason: reason.replace(/\.$/, ''), ...(hint && { hint }) });
}
