/** The changes of a fleet file as text for operators and CI logs. */
import { utf8 } from '../bytes.ts';
import { poolNamedBy } from '../keys/participant.ts';
import { sha256Hex } from '../keys/sha256.ts';
import { type Change, describeHiddenRemoval, type HubSetup, isRemoval } from './difference.ts';
import { idOf, listEntries, pathOf, referencesOf } from './entries.ts';
import { findNamed } from './file.ts';

export interface ShownChange {
  readonly action: Change['action'];
  readonly path: string[];
  readonly before?: string;
  readonly after?: string;
  readonly note?: string;
  readonly revokesToken?: boolean;
  readonly isWaiting?: boolean;
}

const NAMED = 10;

export function describeChanges(changes: readonly Change[], hub: HubSetup): ShownChange[] {
  const references = listEntries(hub.file).flatMap((entry) => referencesOf(entry).map((to) => ({ entry, to })));
  const users = Map.groupBy(references, ({ to }) => idOf(to));
  const members = Map.groupBy(hub.hosts.keys(), (id) => hub.hosts.get(id)?.pool);
  const newUsers = Map.groupBy(
    changes.filter(({ kind, action, waitsFor }) => kind === 'assignment' && action === 'add' && !waitsFor),
    ({ name }) => name,
  );
  const noteOn = (change: Change): string | undefined => {
    const { kind, action, key, waitsFor } = change;
    if (waitsFor && action === 'remove')
      return `waits for ${list(waitsFor)} to remove the secret. Repeat the command afterwards to free the name`;
    if (waitsFor) return `waits for ${list(waitsFor)} to return`;
    if (kind === 'assignment' && action === 'add')
      return newUsers.get(change.name)?.[0] === change ? describeEarlierValue(change.name, hub) : undefined;
    if (kind === 'issuer' && action === 'change')
      return 'cancels a rotation that waits for its new version, unless the old host is evicted, suspended or removed';
    if (action !== 'remove') return describeHiddenRemoval(change);
    if (kind === 'adoption') return 'an adopted Secret keeps its token, and receives no later versions';
    if (kind === 'operator') return 'also revokes the pool tokens and join tokens that the operator has issued';
    const hosts = members.get(poolNamedBy(key) ?? '');
    if (hosts) return `the pool has ${list(hosts)}`;
    const names = users.get(idOf(change))?.map(({ entry }) => pathOf(entry).slice(0, 2).join('.'));
    return names && `named by ${list(names)}`;
  };
  return changes.map((change) => {
    const { action, before, value, waitsFor } = change;
    const note = noteOn(change);
    return {
      action,
      path: pathOf(change),
      ...(before !== undefined && { before: show(before) }),
      ...(value !== undefined && { after: show(value) }),
      ...(note !== undefined && { note }),
      ...(change.kind === 'operator' && (action === 'remove' || change.revokesToken) && { revokesToken: true }),
      ...(waitsFor && { isWaiting: true }),
    };
  });
}

/** A secret without users may be left from a prune. The hub cannot tell whether a file undoes that, or reuses the name. */
function describeEarlierValue(name: string, { file, waiting }: HubSetup): string | undefined {
  if (findNamed(file.secrets, name)?.used_by?.length !== 0 || waiting?.includes(name)) return undefined;
  const limited = Object.entries(file.operators ?? {}).flatMap(([id, { secrets }]) =>
    secrets?.includes(name) ? id : [],
  );
  return [
    `${name} already exists, is not assigned to any host or caller, and keeps its earlier value.`,
    // A limited operator does not see the others.
    file.operators === undefined
      ? 'Other limited operators may have access to it.'
      : `Limited operators that can access it now: ${list(limited) || 'none'}.`,
    `For a fresh secret, choose another name, or run \`rollcall secret delete ${name}\` and apply again.`,
    `If it is assigned by then, first run \`rollcall secret unassign ${name} HOST\` for each host.`,
  ].join(' ');
}

function list(names: readonly string[]): string {
  return names.slice(0, NAMED).join(', ') + (names.length > NAMED ? ` and ${names.length - NAMED} more` : '');
}

/** A query string may contain a secret, and keys are too long to read. */
function show(value: unknown, key = ''): string {
  if (Array.isArray(value)) return `[${value.map((item) => show(item)).join(', ')}]`;
  if (typeof value === 'object' && value !== null)
    return `{${Object.entries(value)
      .map(([name, field]) => `${name}: ${show(field, name)}`)
      .join(', ')}}`;
  const text = `${value as string | number | boolean}`;
  if (key === 'jwks' || key === 'issuer_ca') return `sha256:${sha256Hex(utf8(text)).slice(0, 12)}`;
  return key.endsWith('url') ? text.replace(/([?#]).*/s, '$1[redacted]') : text;
}

/** Identifies the removals that an operator has seen. `undefined` if there are none. */
export function digestRemovals(changes: readonly Change[]): string | undefined {
  const ids = changes.filter(isRemoval).map(idOf).sort();
  return ids.length === 0 ? undefined : sha256Hex(utf8(ids.join('\n')));
}
