/** Who receives tokens and service certificates according to a restored database. */
import { printable } from '@rollcall/core/wording';
import type { Grants } from '@rollcall/protocol';
import { formatVerifierToReview } from '../commands/secret-verifier.ts';
import { type View, wrap } from './page.ts';

export function formatGrants(grants: Grants | undefined, view: View): string[] {
  if (grants === undefined) return [];
  const { verifiers, tokens, identities, unlistedIdentities } = grants;
  const formatHolders = (
    name: string,
    { holders, unlisted }: Omit<Grants['tokens'][number], 'secret'>,
    all: string,
  ) => {
    const more = unlisted > 0 ? ` and ${unlisted} more (see \`rollcall ${all}\`)` : '';
    return wrap(printable(`${name}: ${holders.join(', ')}${more}`), view.width - 2).map((line) => `  ${line}`);
  };
  const lines = [
    ...section(
      'The hub sends tokens to these verifier URLs:',
      verifiers.flatMap((verifier) => formatVerifierToReview(verifier.secret, verifier)),
    ),
    ...section(
      'Shared tokens (remove with `rollcall secret unassign`):',
      tokens
        .filter(({ holders }) => holders.length > 0)
        .flatMap((row) => formatHolders(row.secret, row, `secret show ${row.secret}`)),
    ),
    ...section('Service identities (remove with `rollcall identity unassign`):', [
      ...identities.flatMap((row) => formatHolders(row.identity, row, 'identity list')),
      ...(unlistedIdentities > 0 ? [`  … and ${unlistedIdentities} more (see \`rollcall identity list\`)`] : []),
    ]),
  ];
  if (lines.length === 0) return [];
  const warning = 'Review the access in this database. The hub removes only the entries that are named above.';
  return ['', ...wrap(warning, view.width).map(view.style.warn), ...lines, ''];
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [title, ...lines];
}
