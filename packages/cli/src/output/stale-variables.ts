/** Formats the variables in which a database container has kept a replaced password. */
import { parseComposeUnit } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import type { RotationStatus } from '@rollcall/protocol';
import { formatNames, type View } from './page.ts';
import type { Cell } from './table.ts';

type Field = readonly [string, Cell];

/** Returns one row for each service with its hosts, followed by the consequence and the command that updates it. */
export function staleFields({ staleVariables = [] }: RotationStatus, { style }: View): Field[] {
  return [...Map.groupBy(staleVariables, ({ unit }) => unit)].flatMap(([unit, same]): Field[] => {
    const listed = (key: 'host' | 'variable'): string => formatNames([...new Set(same.map((one) => one[key]))]);
    const service = parseComposeUnit(unit)?.service ?? 'SERVICE';
    return [
      ['stale copy', { text: printable(`${listed('variable')} in ${unit} on ${listed('host')}`), paint: style.warn }],
      [
        '',
        `The variable still contains the old password. The server does not need it, but a backup that uses the variable through \`docker compose exec\` is refused once that password is disabled. To update the variable, run \`docker compose up -d --force-recreate ${service}\` in the project's folder. That restarts the database.`,
      ],
    ];
  });
}
