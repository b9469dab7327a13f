/** Warns that the versions on the page are those of a restored database. */
import { printable } from '@rollcall/core/wording';
import { formatNames, type View, wrap } from './page.ts';

export function formatHostsAhead(secret: string, hosts: readonly string[] | undefined, view: View): string[] {
  if (hosts === undefined) return [];
  const warning = `These hosts have newer tokens than the hub: ${formatNames(hosts)}. They may reject the versions above. If the database was restored, adopt the tokens of one host:`;
  return [
    '',
    ...wrap(warning, view.width).map(view.style.warn),
    `  rollcall secret adopt ${printable(secret)} --file tokens.json`,
  ];
}
