/** What `hub accept-restore` changes in a restored database. */

import { citeCommand } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import type { Grants, RestoreAnswer, VerifierRow } from '@rollcall/protocol';
import { type View, wrap } from './page.ts';

const repeatedChanges = {
  host_key: 'pin the host key',
  host_token: 'revoke the host token',
  auth_method: 'apply the later rule for',
} as const;

function adviseRevoked({ secret, version, action = 'none' }: RestoreAnswer['versions'][number]): string {
  return {
    finish: 'The hub moves its rotation to the disable phase.',
    roll_back: 'The hub rolls its rotation back.',
    adopt: 'You must replace it after you accept the restore.',
    rotate: 'You must replace it after you accept the restore.',
    disable: `Next, run \`rollcall secret disable ${secret} --version ${version}\`.`,
    none: 'The hub keeps rejecting it.',
  }[action];
}

function describeRecord({ problem, recorded, found }: RestoreAnswer): string[] {
  if (problem === 'missing' || problem === 'unreadable')
    return [`The trust record is ${problem}, so the hub cannot tell what it had revoked.`];
  // A database can reuse the numbers of lost changes, so these numbers would suggest that nothing was lost.
  if (found >= recorded) return [];
  return [`The last trust change is number ${found} in the database, and number ${recorded} in the trust record.`];
}

export function formatRestore(answer: RestoreAnswer): string[] {
  const { hosts, operators, versions, deadlines = [], lost = [] } = answer;
  return [
    ...describeRecord(answer),
    ...hosts.map(
      ({ host, status, action }) =>
        `  ${action} ${host}: it is ${status} in the database, but was later ${action === 'suspend' ? 'suspended' : 'banned or rejoined'}.`,
    ),
    ...lost.map(({ kind, host, name }) => `  ${host ?? 'the fleet'}: ${repeatedChanges[kind]} ${name} again.`),
    ...(answer.removedGrants ?? []).map(({ kind, of, holder }) =>
      kind === 'verifier'
        ? `  remove the verifier ${holder} of ${of} again.`
        : kind === 'pool'
          ? `  remove ${holder} from the pool ${of} again.`
          : kind === 'limit'
            ? `  remove ${of} from the limits of the operator ${holder} again.`
            : `  unassign ${of} from ${holder} again.`,
    ),
    ...operators.map((name) => `  remove the operator ${name}: its token was later revoked or replaced.`),
    ...versions.map((row) => `  ${row.secret} version ${row.version} was later revoked. ${adviseRevoked(row)}`),
    ...deadlines.map(({ secret, version, until }) => `  ${secret} version ${version} is accepted only until ${until}.`),
  ];
}

/** Who receives tokens and service certificates according to a restored database. */
export function formatGrants(grants: Grants | undefined, view: View): string[] {
  if (grants === undefined) return [];
  const { verifiers, tokens, identities, unlistedIdentities } = grants;
  const formatHolders = (
    name: string,
    { holders, unlisted }: Omit<Grants['tokens'][number], 'secret'>,
    all: string,
  ) => {
    const more = unlisted > 0 ? ` and ${unlisted} more (see ${all})` : '';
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
        .flatMap((row) => formatHolders(row.secret, row, citeCommand('secret show', row.secret))),
    ),
    ...section('Service identities (remove with `rollcall identity unassign`):', [
      ...identities.flatMap((row) => formatHolders(row.identity, row, citeCommand('identity list'))),
      ...(unlistedIdentities > 0 ? [`  … and ${unlistedIdentities} more (see \`rollcall identity list\`)`] : []),
    ]),
  ];
  if (lines.length === 0) return [];
  const warning = 'Review the access in this database. The hub removes only the entries that are listed above.';
  return ['', ...wrap(warning, view.width).map(view.style.warn), ...lines, ''];
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [title, ...lines];
}

/** Never shortens a URL, because the operator must be able to recognize it. */
export function formatVerifierToReview(secret: string, { name, url }: VerifierRow): string[] {
  return [`  ${printable(url)}`, `    rollcall secret verifier remove ${printable(secret)} ${printable(name)}`];
}
