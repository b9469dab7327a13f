import { formatCommand } from '@rollcall/core/internal/fixes';
import { formatSpan, printable } from '@rollcall/core/wording';
import type { SecretRow } from '@rollcall/protocol';
import { type View, wrap } from './page.ts';

/** `undefined` unless programs must first leave the login of the enabled version. */
export function formatWaitingVersion({ name, detour }: SecretRow, view: View): string[] | undefined {
  if (detour?.waitsFor === undefined) return undefined;
  const login = printable(detour.login);
  const time = formatSpan(detour.waitsFor.forMs);
  return [
    ...wrap(
      `Version ${detour.version} does not work yet, because programs use ${login} with a newer password. The programs first move to a second login, which takes one quiet window. The version then works for ${time}. After that, the programs move back to ${login} with a new password.`,
      view.width,
    ),
    `To follow the move, or to shorten it: ${formatCommand('rotation status', name)}`,
  ];
}

/** The hub cannot enable or disable a credential that another system checks, so this says who does. */
export function formatIssuerChange(
  { name, issuer }: Pick<SecretRow, 'name' | 'issuer'>,
  change: 'enable' | 'disable',
  version: number,
): string[] | undefined {
  if (issuer === undefined) return undefined;
  const check = `To see whether the issuer reports a problem: ${formatCommand('secret show', name)}`;
  if (issuer.kind !== 'manual')
    return [`The issuer on ${issuer.host} will ${change} version ${version} after its next heartbeat.`, check];
  return change === 'enable'
    ? [
        `Rollcall cannot restore a revoked key. Enable version ${version} where you created it, and revoke it again later.`,
        check,
      ]
    : [`Rollcall cannot revoke this key. Revoke version ${version} where you created it.`];
}
