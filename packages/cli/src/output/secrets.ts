/**
 * Formats secrets and their versions for the `rollcall secret` commands. It never prints a secret's value. A "disabled"
 * version is rejected but still stored, and an "enabled" one is an old version that an operator has temporarily made
 * valid again.
 */

import { describeDamaged, describeDeclaration } from '@rollcall/core/internal/declaring';
import { isUnhealthy } from '@rollcall/core/internal/dependents';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { limits } from '@rollcall/core/limits';
import { keepFairly, reporterOf } from '@rollcall/core/rotation';
import { countOf, formatAge, formatInstant, formatSpan, printable } from '@rollcall/core/wording';
import type { SecretRow, StoreRow } from '@rollcall/protocol';
import { formatLikelyKey } from './declaration.ts';
import { formatDependents } from './dependents.ts';
import { formatHostsAhead } from './hosts-ahead.ts';
import { formatInnerTokens } from './inner-tokens.ts';
import { formatIssuer, formatIssuerNotes } from './issuer.ts';
import { formatEndings, formatReverted, formatUnconfirmed, formatUnrevoked } from './old-versions.ts';
import { formatFields, indented, type View } from './page.ts';
import { formatRefusedCallers } from './refused-callers.ts';
import { type Cell, type Column, formatTable } from './table.ts';

type VersionRow = SecretRow['versions'][number];

/** Returns the details of one secret: its versions, what depends on it, its callers, and any warnings. */
export function formatSecret(secret: SecretRow, view: View): string[] {
  const current = secret.versions.find(({ state }) => state === 'current');
  const previous = secret.versions.find(({ state }) => state === 'previous');
  const destroyed = secret.versions.filter(({ state }) => state === 'destroyed').length;
  const fields: [string, Cell][] = [
    ['current', current === undefined ? 'none' : formatCurrent(current)],
    ['created', formatInstant(current?.createdAt ?? null, view.nowMs)],
    ['previous', previous === undefined ? 'none' : formatPrevious(secret, previous, view)],
    ...secret.versions.flatMap((version) => formatDisabled(secret, version, view)),
    ['destroyed', countOf(destroyed, 'version')],
    ...(secret.usedBy === undefined ? [] : [['used by', secret.usedBy.join(', ') || 'none'] as [string, Cell]]),
    ...describeDeclaration(secret),
    ...(secret.isDeclarationDamaged ? [['use', describeDamaged(secret.name)] as [string, Cell]] : []),
    ...formatIssuer(secret.issuer, view),
    ...formatIssuerNotes(secret.issuer ? { issuer: secret.issuer } : {}, view),
    ...(secret.weak === true
      ? [['weak', { text: 'short enough to be guessed', paint: view.style.warn }] as [string, Cell]]
      : []),
  ];
  // The issuer and the stores have their own sections. An unhealthy store is listed here too, because its own section
  // does not give the next step.
  const dependents = (secret.dependents ?? []).filter(
    (row) => row.kind !== 'issuer' && (row.kind !== 'store' || isUnhealthy(row)),
  );
  return [
    view.style.bold(printable(secret.name)),
    ...formatFields(fields, view),
    ...formatLikelyKey(secret.name, secret, view),
    ...(secret.ending?.next === 'rotate_after_leak' ? [] : formatHostsAhead(secret.name, secret, view)),
    ...formatEndings(secret.ending && [secret.ending], view),
    ...formatUnrevoked(secret.name, secret.oldValues, view),
    ...formatUnconfirmed(secret.unconfirmed, view),
    ...formatInnerTokens(secret.name, secret.innerTokens, view),
    ...formatDependents(dependents, view),
    ...formatStores(secret, view),
    ...formatReverted(secret.reverted, view),
    ...formatOutdatedFiles(secret, view),
    ...formatRecentCallers(secret.recentCallers, view),
    ...formatRefusedCallers(secret.name, secret.refusedCallers, view),
  ];
}

function formatCurrent({ version, scheme, revoked }: VersionRow): string {
  return revoked === true ? formatRevoked(version) : `version ${version}, scheme ${scheme}`;
}

function formatPrevious({ usedBy }: SecretRow, { version, verifyUntil, revoked }: VersionRow, view: View): string {
  if (revoked === true) return formatRevoked(version);
  if (verifyUntil === null && usedBy !== undefined) return `version ${version}, accepted during the rotation`;
  return `version ${version}, accepted until ${formatInstant(verifyUntil, view.nowMs)}`;
}

function formatRevoked(version: number): string {
  return `version ${version}, no longer accepted by the hub`;
}

/**
 * Lists the token files and recent callers that may still send this re-enabled version. Returns no lines if none are
 * known.
 */
export function formatSendersOf(secret: SecretRow, version: number, view: View): string[] {
  const callers = secret.recentCallers?.filter((caller) => caller.version === version);
  return [...formatOutdatedFiles(secret, view), ...formatRecentCallers(callers, view)];
}

function formatOutdatedFiles({ outdatedFiles = [] }: SecretRow, view: View): string[] {
  if (outdatedFiles.length === 0) return [];
  const rows = outdatedFiles
    .slice(0, limits.outputListRows)
    .map(({ host, name, path = name, problem }) => ({ cells: [host, path, problem] }));
  const more = outdatedFiles.length - rows.length;
  return [
    '',
    view.style.warn('Programs that read these token files may still send the enabled version:'),
    ...formatTable(
      [{ title: 'HOST', elastic: 16 }, { title: 'TOKEN FILE', elastic: 16 }, { title: 'STATE' }],
      rows,
      view.width,
    ),
    ...(more > 0 ? [`… and ${more} more (see --json)`] : []),
  ];
}

function formatRecentCallers(recentCallers: SecretRow['recentCallers'] = [], view: View): string[] {
  if (recentCallers.length === 0) return [];
  const rows = keepFairly(recentCallers, limits.outputListRows, reporterOf).map(
    ({ userAgent, address, verifier, version, lastAt }) => ({
      cells: [userAgent || '-', address, verifier, String(version), formatAge(lastAt, view.nowMs)],
    }),
  );
  const columns = [
    { title: 'CALLER', elastic: 16 },
    { title: 'ADDRESS' },
    { title: 'SERVICE', elastic: 16 },
    { title: 'VERSION', align: 'right' as const },
    { title: 'LAST USE' },
  ];
  const more = recentCallers.length - rows.length;
  return ['', ...formatTable(columns, rows, view.width), ...(more > 0 ? [`… and ${more} more (see --json)`] : [])];
}

/** Returns the UNTIL cell, which says how long the version stays in its state. */
function formatUntil({ state, verifyUntil, destroyAt, revoked }: VersionRow, view: View): string {
  if (revoked === true) return 'revoked';
  if (destroyAt !== undefined) return formatAge(destroyAt, view.nowMs);
  return verifyUntil === null || state === 'destroyed' ? '-' : formatInstant(verifyUntil, view.nowMs);
}

/** Returns the field for a version that is disabled or has been enabled again, and no field for other states. */
function formatDisabled(
  { detour }: SecretRow,
  { version, state, verifyUntil, destroyAt, revoked }: VersionRow,
  view: View,
): [string, Cell][] {
  if (state === 'enabled') {
    if (revoked === true) return [['disabled', formatRevoked(version)]];
    const until = `accepted again until ${formatInstant(verifyUntil, view.nowMs)}`;
    const text = `version ${version}, ${detour === undefined ? until : describeDetour(detour, until)}`;
    return [['enabled', { text, paint: view.style.warn }]];
  }
  if (state !== 'disabled') return [];
  if (destroyAt === undefined) return [['disabled', `version ${version}, kept until you destroy it`]];
  return [['disabled', `version ${version}, will be destroyed at ${formatInstant(destroyAt, view.nowMs)}`]];
}

/**
 * Describes a re-enabled database password. Programs first move temporarily to a second login (`detour` in the API), so
 * that the original login can have its old password again.
 */
function describeDetour({ login, waitsFor }: NonNullable<SecretRow['detour']>, until: string): string {
  if (waitsFor === undefined)
    return `${until}. Programs temporarily use a second login, and then move back to ${login}`;
  return `not accepted yet. It will be accepted for ${formatSpan(waitsFor.forMs)} once programs have moved from ${login} to a second login. See ${citeCommand('rotation status', waitsFor.rotation)}`;
}

/** Returns a table with one row per version of each secret, or a hint if there are no secrets. */
export function formatSecrets(secrets: readonly SecretRow[], view: View): string[] {
  if (secrets.length === 0)
    return ['No secrets yet. Import your fleet’s token:', '  rollcall secret import NAME --file FILE --format keep'];
  const rows = secrets.flatMap(({ name, versions }) =>
    versions.map((row) => ({ cells: versionCells(name, row, view) })),
  );
  return formatTable(versionColumns, rows, view.width);
}

/** Returns the cells of one version, in the order of `versionColumns`. */
export function versionCells(name: string, row: VersionRow, view: View): Cell[] {
  return [
    name,
    String(row.version),
    row.scheme,
    row.state === 'current' ? { text: row.state, paint: view.style.good } : row.state,
    formatAge(row.createdAt, view.nowMs),
    formatUntil(row, view),
  ];
}

export const versionColumns: readonly Column[] = [
  { title: 'SECRET', elastic: 10 },
  { title: 'VERSION', align: 'right' as const },
  { title: 'SCHEME', elastic: 8 },
  { title: 'STATE' },
  { title: 'CREATED' },
  { title: 'UNTIL' },
];

/**
 * Lists the external stores to which agents write the secret. A store's version id is never truncated, because
 * consumers pin it.
 */
function formatStores({ stores = [] }: SecretRow, view: View): string[] {
  if (stores.length === 0) return [];
  const lines = stores
    .slice(0, limits.outputListRows)
    .flatMap((store) => [
      printable(`${store.uri} (${store.name} on ${store.host})`),
      ...indented(printable(describeStore(store)), view, 2),
    ]);
  const more = stores.length - limits.outputListRows;
  return ['', ...lines, ...(more > 0 ? [`… and ${more} more (see --json)`] : [])];
}

function describeStore({ version, storeVersion, problem, cause }: StoreRow): string {
  const parts = [
    version !== null && `version ${version}`,
    storeVersion !== undefined && `store version ${storeVersion}`,
    problem !== null && (cause === undefined ? problem : `${problem}: ${cause}`),
  ];
  return parts.filter((part) => part !== false).join(', ');
}
