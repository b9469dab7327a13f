/** Warns that the versions on the page are those of a restored database. */
import { printable } from '@rollcall/core/wording';
import type { SecretRow } from '@rollcall/protocol';
import { formatNames, type View, wrap } from './page.ts';

export function formatHostsAhead(
  secret: string,
  { ahead, isMajorityAhead }: Pick<SecretRow, 'ahead' | 'isMajorityAhead'>,
  view: View,
): string[] {
  if (ahead === undefined) return [];
  const [advice, command] =
    isMajorityAhead === true
      ? [
          'If the database was restored, adopt the tokens of one host:',
          `secret adopt ${printable(secret)} --file tokens.json`,
        ]
      : [
          'Too few hosts report this with their client certificate. If nothing was restored, these hosts or the master key may be compromised. Examine the hosts:',
          'host show HOST',
        ];
  const warning = `These hosts report newer tokens than the hub has: ${formatNames(ahead)}. They may reject the versions above. ${advice}`;
  return ['', ...wrap(warning, view.width).map(view.style.warn), `  rollcall ${command}`];
}
