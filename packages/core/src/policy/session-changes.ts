/** What a dashboard session may ask of a secret. The page offers exactly this, and the hub refuses any other field. */

/** The other fields lower the proof that a rotation needs, which would outlast a stolen session. */
export const sessionPolicyFields = ['owner', 'every', 'schedule', 'allowedHours', 'timeZone'] as const;

/** Rollcall's own credentials decide which hosts can reach the hub, and the master key has no rollback. */
export function sessionMayManage(secret: string): boolean {
  return secret !== 'master' && secret !== 'authority' && !secret.startsWith('auth-method:');
}

/** Only a planned rotation that waits for every host, and then for a person. */
export function sessionMayStart(body: { readonly secret: string; readonly auto?: string }): boolean {
  const { secret, auto = 'off', ...rest } = body;
  return sessionMayManage(secret) && ['off', 'to_disable'].includes(auto) && Object.keys(rest).length === 0;
}

export function sessionMayRehearse(body: { readonly secret: string; readonly observeMs?: number }): boolean {
  const { secret, observeMs: _observeMs, ...rest } = body;
  return sessionMayManage(secret) && Object.keys(rest).length === 0;
}

export function sessionMayChangePolicy(
  secret: string,
  { set = {}, unset = [], ...rest }: { readonly set?: object; readonly unset?: readonly string[] },
): boolean {
  const isOffered = (field: string): boolean => sessionPolicyFields.some((offered) => offered === field);
  return sessionMayManage(secret) && [...Object.keys(set), ...unset].every(isOffered) && Object.keys(rest).length === 0;
}
