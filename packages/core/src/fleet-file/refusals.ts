/**
 * Finds the reasons why the hub must refuse the changes of a "fleet file", which declares its setup for
 * `rollcall apply`. A "mistake" requires an edit of the file or the command. An "obstacle", such as a running rotation,
 * can go away without one.
 */

import { ALL_HOSTS, poolNamedBy } from '../keys/participant.ts';
import { chooseProfile } from '../secret-kinds/profiles.ts';
import { type DataNeed, mayLoseKey } from '../uses/key-gate.ts';
import { type Change, describeHiddenRemoval, foreseeHolders, type HubSetup } from './difference.ts';
import { idOf, listEntries, pathOf, referencesOf, sectionOf } from './entries.ts';
import { type DeclaredOperator, type FileProblem, type FleetFile, findNamed } from './file.ts';

/** One request to apply a fleet file. */
export interface Attempt {
  readonly wanted: FleetFile;
  readonly hub: HubSetup;
  readonly changes: readonly Change[];
  readonly prune: boolean;
  /** Returns whether stored data may need a secret, for example because it is an encryption key. */
  readonly dataNeedOf: (secret: string) => DataNeed;
  /** The operator whose token applies the file. */
  readonly self: string | undefined;
}

/**
 * The limits for one request, which runs in one transaction and so blocks all other writes. Hosts are written in
 * batches, and cost far less than changes.
 */
const MAX_CHANGES = 2_000;
const MAX_REACHED_HOSTS = 25_000;

/**
 * Returns the problems that only an edit of the file or the command can correct: broken references, forbidden changes,
 * and too many changes.
 */
export function findMistakes(attempt: Attempt): FileProblem[] {
  return [
    ...findBrokenReferences(attempt),
    ...attempt.changes.flatMap((change) =>
      problemOf(change, findDataLoss(change, attempt) ?? findMistake(change, attempt)),
    ),
    ...findExcess(attempt),
  ];
}

function problemOf(change: Change, text: string | undefined): FileProblem[] {
  return text === undefined ? [] : [{ path: pathOf(change), text }];
}

/**
 * Finds references to hosts, pools and secrets that do not exist or would be pruned. An unchanged entry may refer to
 * something that no longer exists, because otherwise the hub's own export could not be applied.
 */
function findBrokenReferences({ wanted, hub, changes }: Attempt): FileProblem[] {
  const declared = listEntries(wanted);
  const known = new Set([...declared, ...listEntries(hub.file)].map(idOf));
  const actions = new Map(changes.map((change) => [idOf(change), change.action]));
  return declared.flatMap((entry) =>
    referencesOf(entry).flatMap((target) => {
      const { kind, name } = target;
      const path = pathOf(entry);
      if (actions.get(idOf(target)) === 'remove')
        return { path, text: `needs the ${kind} ${name}, which --prune would remove` };
      const isUnchanged = !actions.has(idOf(entry));
      const targetExists = known.has(idOf(target)) || (kind === 'host' && hub.hosts.has(name));
      if (isUnchanged || targetExists) return [];
      return { path, text: `unknown ${kind} ${name}; correct the name, or add it under \`${sectionOf(target)}\`` };
    }),
  );
}

/** Returns why the change is forbidden, or `undefined` if it is allowed. */
function findMistake(change: Change, attempt: Attempt): string | undefined {
  const { kind, action, name, key, before } = change;
  const revokesOperatorToken = kind === 'operator' && (action === 'remove' || change.revokesToken);
  if (revokesOperatorToken) {
    if (name === attempt.self) return 'would revoke your own token; let another admin apply this';
    if (isAdmin(before) && !keepsAdmin(attempt))
      return `would leave no admin with a token; add another admin first, or run \`rollcall operator remove ${name}\``;
  }
  if (kind === 'issuer' && action === 'remove')
    return `the issuer of a secret cannot be removed; add \`issuer: ${before as string}\``;
  if (kind === 'identity' && action === 'add' && attempt.hub.hosts.get(key)?.status === 'evicted')
    return 'the host is evicted; remove it from this list until it has rejoined';
  const removal = describeHiddenRemoval(change);
  return removal === undefined || attempt.prune ? undefined : `${removal}; this needs --prune`;
}

/**
 * Returns a refusal if the change could lose a version that stored data may need. Only an explicit command may do that.
 */
function findDataLoss({ kind, action, name, key }: Change, { wanted, dataNeedOf }: Attempt): string | undefined {
  if (kind === 'secret' && action === 'remove' && !mayLoseKey(dataNeedOf(name), { by: 'prune' }))
    return `is never pruned, because stored data may need it; add it to the file, or run \`rollcall secret delete ${name}\``;
  const next = findNamed(wanted.secrets, name) ?? {};
  const changesUse = kind === 'declaration' && key === 'use';
  if (!changesUse || dataNeedOf(name) !== 'declared' || chooseProfile(next).keepsVersions) return undefined;
  // The hub refuses to declare a signing key without these flags. A fleet file may come from someone else, so only
  // plain words are copied into the suggested command.
  const needed = chooseProfile(next).takes.includes('lifetime') ? (['lifetime', 'format'] as const) : [];
  const flags = needed.map((flag) => (/^[\w:+.-]+$/.test(next[flag] ?? '') ? ` --${flag} ${next[flag]}` : ''));
  return `stored data may need this secret; if it does not, first run \`rollcall secret declare ${name} --use ${next.use}${flags.join('')}\``;
}

function isAdmin(operator: unknown): boolean {
  return (operator as DeclaredOperator | undefined)?.role === 'admin';
}

/**
 * Returns whether an existing admin remains. An admin that this file adds does not count, because they have no token
 * yet.
 */
function keepsAdmin({ hub, changes }: Attempt): boolean {
  const changed = new Map(changes.filter(({ kind }) => kind === 'operator').map(({ name, value }) => [name, value]));
  return Object.entries(hub.file.operators ?? {}).some(([name, now]) =>
    isAdmin(changed.has(name) ? changed.get(name) : now),
  );
}

/** Reports if the request has too many changes, or affects too many hosts. */
function findExcess({ hub, changes }: Attempt): FileProblem[] {
  const members = Map.groupBy(hub.hosts.values(), ({ pool }) => pool);
  const newHosts = changes.filter(({ kind }) => kind === 'host').length;
  const reach = ({ kind, key }: Change): number => {
    if (kind !== 'assignment' && kind !== 'identity') return 0;
    return key === ALL_HOSTS ? hub.hosts.size + newHosts : (members.get(poolNamedBy(key) ?? '')?.length ?? 0);
  };
  const sizes = [
    [changes.length - newHosts, MAX_CHANGES, 'changes'],
    [changes.reduce((sum, change) => sum + reach(change), newHosts), MAX_REACHED_HOSTS, 'updates of hosts'],
  ] as const;
  return sizes
    .filter(([size, most]) => size > most)
    .map(([size, most, what]) => ({
      path: [],
      text: `needs ${size} ${what}, and the limit is ${most}; apply it in parts`,
    }));
}

/**
 * Returns the changes that cannot be made at the moment: those that would disturb a running rotation, and the removal
 * of a pool that still has hosts. `rotating` lists the secrets that have a running rotation.
 */
export function findObstacles({ hub, changes }: Attempt, rotating: readonly string[]): FileProblem[] {
  const has = foreseeHolders(hub, []);
  const willHave = foreseeHolders(hub, changes);
  const moved = new Set(changes.filter(({ kind }) => kind === 'member').map(({ key }) => key));
  const disturbs = (change: Change, secret: string): boolean => {
    const { kind, action, name, key } = change;
    if (kind === 'declaration') return name === secret && changesRules(change);
    if (kind === 'member') return has(secret, key) && !willHave(secret, key);
    // Replacing an issuer is allowed, because a rotation may be waiting for that.
    if (kind === 'issuer') return name === secret && action === 'add';
    return name === secret && action === 'remove' && (kind === 'assignment' || kind === 'secret');
  };
  const findObstacle = (change: Change): string | undefined => {
    const secret = rotating.find((one) => disturbs(change, one));
    if (secret !== undefined)
      return `must wait for the running rotation: \`rollcall rotation status ${secret}\`. If the rotation waits for a host that no longer exists, run \`rollcall rotation exclude ${secret} HOST --reason TEXT\``;
    if (change.kind !== 'pool' || change.action !== 'remove') return undefined;
    const isUsed = [...hub.hosts].some(
      ([id, { pool, status }]) => pool === change.name && status !== 'away' && !moved.has(id),
    );
    return isUsed ? `cannot be removed while it has hosts: \`rollcall host list --pool ${change.name}\`` : undefined;
  };
  return changes.flatMap((change) => problemOf(change, findObstacle(change)));
}

/**
 * Returns whether changing this field of a declaration changes how a rotation works. Adding a first `list` only helps a
 * running rotation.
 */
function changesRules({ key, before, value }: Change): boolean {
  return key === 'use' ? value !== (before ?? 'sent') : key === 'list' && before !== undefined;
}
