/** Warns that the versions on the page are those of a restored database. */
import { printable } from '@rollcall/core/wording';
import type { SecretRow } from '@rollcall/protocol';
import { formatNames, type View, wrap } from './page.ts';

export function formatHostsAhead(
  secret: string,
  row: Pick<SecretRow, 'ahead' | 'isMajorityAhead' | 'unreported'>,
  view: View,
): string[] {
  return [...formatUnreported(row.unreported, view), ...formatAhead(secret, row, view)];
}

function formatUnreported(hosts: SecretRow['unreported'], view: View): string[] {
  if (hosts === undefined) return [];
  const warning = `These hosts have not reported since the hub was restored: ${formatNames(hosts)}. They may have newer tokens. A rotation with a deadline does not wait for them, so their requests can fail until all hosts have switched.`;
  return ['', ...wrap(warning, view.width).map(view.style.warn)];
}

function formatAhead(
  secret: string,
  { ahead, isMajorityAhead }: Pick<SecretRow, 'ahead' | 'isMajorityAhead'>,
  view: View,
): string[] {
  if (ahead === undefined) return [];
  const [advice, command] =
    isMajorityAhead === true
      ? ['If the database was restored, adopt their tokens:', `secret adopt ${printable(secret)}`]
      : [
          'Too few hosts have authenticated this report with their host key or certificate. If you did not restore the hub’s database, these hosts or the master key may be compromised. Examine the hosts:',
          'host show HOST',
        ];
  const warning = `These hosts report newer tokens than the hub has: ${formatNames(ahead)}. They may reject the versions above. ${advice}`;
  return ['', ...wrap(warning, view.width).map(view.style.warn), `  rollcall ${command}`];
}
