/** Formats auth methods with their settings, reasons and host counts. */
import { countOf, formatAge } from '@rollcall/core/wording';
import type { AuthMethodRow, ListAuthMethodsAnswer } from '@rollcall/protocol';
import { firstOf, indented, type View } from './page.ts';
import { type Cell, formatTable } from './table.ts';

export function formatAuthMethods(
  { authMethods, exceptions, neverSeen, examined }: ListAuthMethodsAnswer,
  view: View,
): string[] {
  const rows = authMethods.map((row) => ({
    cells: [row.authMethod, verdictCell(row, view), String(row.hosts), formatDecided(row, view)],
    below: indented(row.reason, view, 2),
  }));
  const columns = [
    { title: 'AUTH METHOD', elastic: 11 },
    { title: 'ACCEPTED' },
    { title: 'HOSTS', align: 'right' as const },
    { title: 'CHANGED' },
  ];
  const unseen = neverSeen === 0 ? '' : `; ${neverSeen} never seen`;
  return [
    ...formatTable(columns, rows, view.width),
    ...(exceptions.length === 0 ? [] : ['', ...formatExceptions(exceptions, view)]),
    view.style.dim(`${countOf(examined, 'host')} counted, each by the auth method of its last heartbeat${unseen}`),
  ];
}

/** For `host show`. Omits auth methods that still have their default, which is to be allowed. */
export function authMethodFields(rows: readonly AuthMethodRow[], view: View): [string, Cell][] {
  const decided = rows.filter(({ decidedFor }) => decidedFor !== 'default');
  return decided.map((row, at): [string, Cell] => {
    const scope = row.decidedFor === 'host' ? ' (host override)' : '';
    const text = `${row.authMethod} ${wordOf(row)}${scope}: ${row.reason}`;
    const { paint } = verdictCell(row, view) as Exclude<Cell, string>;
    return [at === 0 ? 'policy' : '', { text, paint }];
  });
}

function formatExceptions(exceptions: ListAuthMethodsAnswer['exceptions'], view: View): string[] {
  const [title = '', ...lines] = formatTable(
    [
      { title: 'HOST OVERRIDE', elastic: 13 },
      { title: 'AUTH METHOD', elastic: 11 },
      { title: 'ACCEPTED' },
      { title: 'CHANGED' },
    ],
    exceptions.map((row) => ({
      cells: [row.host, row.authMethod, verdictCell(row, view), formatDecided(row, view)],
    })),
    view.width,
  );
  const blocks = lines.map((line, at) => [line, ...indented(exceptions[at]?.reason ?? '', view, 2)]);
  return [title, ...firstOf(blocks, (block) => block)];
}

function formatDecided({ since }: AuthMethodRow, { nowMs }: View): string {
  return since === null ? '-' : formatAge(since, nowMs);
}

function verdictCell(row: AuthMethodRow, { style }: View): Cell {
  return { text: row.accepted === null ? 'UNREADABLE' : row.accepted ? 'yes' : 'no', paint: paintOf(row, style) };
}

function paintOf({ accepted }: AuthMethodRow, style: View['style']) {
  if (accepted === null) return style.bad;
  return accepted ? style.good : style.warn;
}

function wordOf({ accepted }: AuthMethodRow): string {
  if (accepted === null) return 'unreadable';
  return accepted ? 'allowed' : 'denied';
}
