/** The output of `rollcall pool list` and `rollcall pool show`. */

import {
  describeDamagedPool,
  describeExpiry,
  describeJoining,
  describePausedExpiry,
  describeVanishing,
} from '@rollcall/core/internal/pool-wording';
import { formatAge, formatInstant, printable } from '@rollcall/core/wording';
import type { JwtRule, PoolRow } from '@rollcall/protocol';
import { formatFields, indented, type View } from './page.ts';
import { formatTable } from './table.ts';

export function formatPools(
  { pools, unreadable }: { readonly pools: readonly PoolRow[]; readonly unreadable: readonly string[] },
  view: View,
): string[] {
  if (pools.length + unreadable.length === 0)
    return ['No pools yet. Add one:', "  rollcall pool add web --hosts 'web-*'"];
  const columns = [
    { title: 'POOL', elastic: 20 },
    { title: 'HOSTS' },
    { title: 'SILENT' },
    { title: 'JOIN' },
    { title: 'EXPIRY' },
  ];
  const rows = pools.map((pool) => ({
    cells: [
      pool.name,
      `${pool.members}/${pool.maxHosts}`,
      String(pool.silent),
      describeJoining(pool),
      describeExpiry(pool),
    ],
  }));
  return [
    ...formatTable(columns, rows, view.width),
    ...pools.flatMap((pool) => formatPause(pool, view)),
    ...unreadable.flatMap((name) => indented(describeDamagedPool(name).join(' '), view, 0).map(view.style.bad)),
  ];
}

export function formatPool(pool: PoolRow, view: View): string[] {
  const fields: [string, string][] = [
    ['hosts', `${pool.members} of at most ${pool.maxHosts}, ${pool.silent} silent`],
    ['host ids', pool.hosts],
    ['expiry', describeExpiry(pool)],
    ...vanishedFields(pool),
    ['secrets', pool.secrets.join(', ') || 'none'],
    ['identities', pool.identities.join(', ') || 'none'],
    ...pool.tokens.map(({ issuedBy, expiresAt }): [string, string] => [
      'token',
      `issued by ${issuedBy}, expires ${formatInstant(expiresAt, view.nowMs)}`,
    ]),
    ...(pool.jwt === null ? [] : jwtFields(pool.jwt)),
  ];
  const refusals = pool.refusedJoins.flatMap(({ cause, count, at, address }) =>
    indented(printable(`${cause} (${count}×, last ${formatAge(at, view.nowMs)} from ${address})`), view, 2),
  );
  return [
    `Pool ${pool.name}`,
    ...formatFields(fields, view),
    ...formatPause(pool, view),
    ...(refusals.length === 0 ? [] : ['', 'Refused joins:', ...refusals]),
  ];
}

function vanishedFields(pool: PoolRow): [string, string][] {
  const rule = describeVanishing(pool);
  return rule === undefined ? [] : [['vanished hosts', rule]];
}

function formatPause({ name, expiryPaused }: PoolRow, view: View): string[] {
  const text = describePausedExpiry(name).join(' ');
  return expiryPaused ? ['', ...indented(text, view, 0).map(view.style.warn)] : [];
}

export function jwtFields(rule: JwtRule): [string, string][] {
  return [
    ['issuer', rule.platform === undefined ? rule.issuer : `${rule.issuer} (${rule.platform})`],
    ['audience', rule.audience ?? 'rollcall:TRUST_DOMAIN'],
    ...rule.claims.map(({ claim, values }): [string, string] => ['claim', `${claim} = ${values.join(' or ')}`]),
    ['instance', rule.instanceClaims.join(', ')],
    ['keys', rule.jwks === undefined ? `fetched from ${rule.jwksUrl ?? 'the issuer'}` : 'pasted'],
  ];
}
