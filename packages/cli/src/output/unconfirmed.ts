/** Hosts that may still accept a version of a shared token that the hub rejects. */
import { describeUnconfirmed, printable } from '@rollcall/core/wording';
import type { UnconfirmedRow } from '@rollcall/protocol';
import { formatNames, type View, wrap } from './page.ts';

export function formatUnconfirmed(rows: readonly UnconfirmedRow[] | undefined, { style, width }: View): string[] {
  if (rows === undefined || rows.length === 0) return [];
  const facts = rows.map(({ secret, version, hosts }) => describeUnconfirmed(secret, version, formatNames(hosts)));
  return [
    '',
    ...facts.flatMap((fact) => wrap(printable(fact), width)).map(style.bad),
    'To see the cause: rollcall host show HOST',
  ];
}
