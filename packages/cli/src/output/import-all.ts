/** The import of all secrets of a file: what was found, and what will be imported. */
import type { DeclaredSecret } from '@rollcall/core/internal/fleet-file';
import { countOf, printable } from '@rollcall/core/wording';
import type { Entry, Proposal } from '../proposal/propose.ts';
import { meaningOf } from './declaration.ts';
import { formatNames, indented, type View, wrap } from './page.ts';

export function formatFound({ entries, settings }: Proposal, existing: readonly Entry[], view: View): string[] {
  const describe = (entry: Entry): string => {
    if (existing.includes(entry)) return `: the hub already has ${entry.name}, which stays as it is`;
    if (entry.isLeftOut && !entry.isDatabaseOpen) return `: left out. ${entry.comment}`;
    return entry.origin === undefined ? '' : `: ${printable(entry.origin)}`;
  };
  const rename =
    'Each secret’s name starts with the name of the file. If the secrets that the hub already has belong to another application, rename the file, and repeat the command.';
  return [
    view.style.bold(`Found ${countOf(entries.length, 'secret')}:`),
    ...entries.flatMap((entry) => indented(`${entry.secret.variables?.join(', ')}${describe(entry)}`, view, 2)),
    ...(settings.length === 0 ? [] : wrap(`Not treated as secrets: ${formatNames(settings)}.`, view.width)),
    ...(existing.length === 0 ? [] : wrap(rename, view.width)),
  ];
}

export function formatDecided(entries: readonly Entry[], usedBy: readonly string[], view: View): string[] {
  const users = usedBy.includes('all') ? 'all hosts (--used-by limits them)' : usedBy.join(', ');
  return [
    '',
    ...wrap(`To import for ${users}:`, view.width).map(view.style.bold),
    ...entries.flatMap(({ name, secret, isWeak }) =>
      indented(`${name}: ${describeSecret(secret)}${isWeak ? '; its value is guessable' : ''}`, view, 2),
    ),
  ];
}

function describeSecret({ use, lifetime, list, expires, database, issuer }: DeclaredSecret): string {
  if (use === undefined) {
    const login = `a ${database === undefined || database === 'other' ? '' : `${database} `}login`;
    return issuer === undefined ? `${login}, not rotated until it has an issuer` : `${login} that ${issuer} manages`;
  }
  if (use === 'sent') return expires ? 'someone else issues it; no expiry date' : 'your own servers check it';
  if (use === 'fixed') return meaningOf('fixed');
  return `${meaningOf(use)}${lifetime ? `, valid for ${lifetime}` : ''}; ${list ? `list: ${list}` : 'one key at a time'}`;
}
