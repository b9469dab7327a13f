/**
 * Computes the plan for `rollcall apply`: the changes that would make the hub match a fleet file, which declares the
 * hub's setup. A plan also lists mistakes (errors in the file) and obstacles (conditions on the hub that prevent a
 * change now, such as a running rotation). Planning only reads, so the viewer role may request it.
 */

import {
  type Change,
  checkFleetFile,
  type Difference,
  describeChanges,
  digestRemovals,
  type FileProblem,
  type FleetFile,
  findDifference,
  findMistakes,
  findNamed,
  findObstacles,
  foreseeHolders,
  type HubSetup,
  pathOf,
  sectionOf,
} from '@rollcall/core/internal/fleet-file';
import { verifierId } from '@rollcall/core/keys';
import type { OperatorScope } from '@rollcall/protocol';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { PlanBody, SetupPlan } from '@rollcall/protocol/internal/fleet-file';
import type { PreviewBody } from '@rollcall/protocol/internal/preview';
import type { Operator } from '../../access/operators/operators.ts';
import type { Tx } from '../../database/schema.ts';
import { readSnapshot } from '../../database/transaction.ts';
import type { Caches, Using } from '../../hub.ts';
import { listParticipants, showParticipant } from '../../secrets/assignments/participants.ts';
import { assertNotAwaited } from '../../secrets/probes/change-verifiers.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { listVersions } from '../../secrets/versions/secrets.ts';
import { textOf } from '../../secrets/versions/value-text.ts';
import { hostsThatMayHaveIt } from '../manage-secrets/delete-secret.ts';
import { previewChange } from '../manage-secrets/preview-change.ts';
import { problemsOf } from './problems.ts';
import { readSetup } from './read-setup.ts';
import { resolveFile } from './resolve-file.ts';
import { findStranded } from './waiting-secrets.ts';

export interface Plan extends Difference, Pick<SetupPlan, 'mistakes' | 'obstacles' | 'needsValue'> {
  /** The setup that the file declares. */
  readonly wanted: FleetFile;
  /** The hub's current setup. */
  readonly present: HubSetup;
}

/**
 * Returns the plan as the operator sees it, including the dependents (services, stores and issuers) that its changes
 * would cut off from a secret. An operator with a limited token sees only the dependents of their own secrets.
 */
export async function planSetup(hub: Using<'evidence' | 'pools'>, body: PlanBody, actor: Operator): Promise<SetupPlan> {
  const plan = await readSnapshot(hub.db, (tx) => makePlan(hub, tx, body, actor));
  const { mistakes, obstacles, needsValue } = plan;
  const removals = digestRemovals(plan.changes);
  const dependents = (await listCutOff(hub, plan)).filter(
    ({ secret }) => actor.scope?.secrets.includes(secret) ?? true,
  );
  return { ...showPlan(plan), mistakes, obstacles, needsValue, dependents, ...(removals && { removals }) };
}

/** Describes the plan's changes for display, and the entries that are kept although the file omits them. */
export function showPlan({ changes, kept, present }: Plan): Pick<SetupPlan, 'changes' | 'kept'> {
  return { changes: describeChanges(changes, present), kept: describeChanges(kept, present) };
}

/**
 * Compares the file with the hub in `tx`, and returns the plan. A plan with mistakes contains no changes. Throws
 * `store_unreadable` if a row of the current setup is damaged.
 */
export async function makePlan(hub: Caches, tx: Tx, { file, prune = false }: PlanBody, actor: Operator): Promise<Plan> {
  const present = await readSetup(hub, tx, actor.scope);
  const refused = { wanted: file, present, changes: [], kept: [], obstacles: [], needsValue: [] };
  const unusable = [...checkFleetFile(file), ...findOutOfScope(file, actor.scope)];
  if (unusable.length > 0) return { ...refused, mistakes: unusable };

  const { wanted, mistakes: unresolved } = await resolveFile(hub, file, present.file);
  const difference = findDifference(wanted, present, prune);
  const self = actor.verified ? actor.id : undefined;
  const attempt = {
    wanted,
    hub: present,
    changes: difference.changes,
    prune,
    self,
    dataNeedOf: (secret: string) => dataNeedOf(hub, secret),
  };
  const mistakes = [...unresolved, ...findMistakes(attempt), ...findStranded(wanted, present)];
  if (mistakes.length > 0) return { ...refused, mistakes };

  const obstacles = findObstacles(attempt, await listRotating(hub, tx, present.file));
  const changes: Change[] = [];
  for (const change of difference.changes) {
    const { name, key } = change;
    const removes = change.action === 'remove' && change.kind;
    if (removes === 'verifier') {
      const running = await findRunning(tx, hub.vault, name);
      obstacles.push(...(await problemsOf(pathOf(change), () => assertNotAwaited(running, verifierId(key)))));
    }
    if (change.kind === 'issuer' && change.action === 'add') obstacles.push(...(await findPlainLogin(hub, tx, change)));
    const waitsFor = removes === 'secret' ? await hostsThatMayHaveIt(hub, tx, name) : [];
    changes.push(waitsFor.length > 0 ? { ...change, waitsFor } : change);
  }
  const needsValue = changes
    .filter(
      ({ kind, action, name }) => kind === 'secret' && action === 'add' && !findNamed(wanted.secrets, name)?.generate,
    )
    .filter(({ name }) => !findNamed(wanted.secrets, name)?.adopt_from?.length)
    .map(({ name }) => name);
  return { wanted, present, changes, kept: difference.kept, mistakes, obstacles, needsValue };
}

/**
 * Returns a mistake for each part of the file that a limited operator token does not cover. The result does not reveal
 * whether the pool or secret exists.
 */
function findOutOfScope(file: FleetFile, scope: OperatorScope | undefined): FileProblem[] {
  if (scope === undefined) return [];
  const sections = ['hosts', 'identities', 'names', 'operators']
    .filter((section) => section in file)
    .map((one) => [one]);
  const names = (['pools', 'secrets'] as const).flatMap((section) =>
    Object.keys(file[section] ?? {})
      .filter((name) => !scope[section].includes(name))
      .map((name) => [section, name]),
  );
  return [...sections, ...names].map((path) => ({
    path,
    text: 'is outside the pools and secrets to which your operator token is limited',
  }));
}

/**
 * Returns an obstacle if the change adds an issuer to a secret whose value is a PostgreSQL URL stored as plain text.
 * Only an import with an issuer splits a URL into the fields that the issuer needs.
 */
async function findPlainLogin({ vault }: Caches, tx: Tx, change: Change): Promise<FileProblem[]> {
  const { name } = change;
  const current = (await listVersions(tx, vault, name)).find(({ state }) => state === 'current');
  // Any other URL may be stored as a single string on purpose, for an issuer that is a command.
  if (current === undefined || !/^postgres(?:ql)?:\/\//.test(textOf(current) ?? '')) return [];
  const holders = (await listParticipants(tx, vault, name)).map(showParticipant).join(' ');
  const unassign = holders === '' ? '' : `\`rollcall secret unassign ${name} ${holders}\` and `;
  const text = `the URL was imported as plain text, which an issuer cannot read. Run ${unassign}\`rollcall secret delete ${name}\`, then apply with --import ${name}=FILE. Hosts do not have the secret between these steps`;
  return [{ path: pathOf(change), text }];
}

async function listRotating({ vault }: Caches, tx: Tx, { secrets = {} }: FleetFile): Promise<string[]> {
  const rotating: string[] = [];
  for (const name of Object.keys(secrets)) if (await findRunning(tx, vault, name)) rotating.push(name);
  return rotating;
}

/**
 * Returns the dependents that the equivalent individual commands would warn about, except those that keep their token
 * through another change in the plan.
 */
async function listCutOff(hub: Using<'evidence' | 'pools'>, { changes, present }: Plan): Promise<DependentRow[]> {
  const willHave = foreseeHolders(present, changes);
  const cutting = changes.filter(
    ({ kind, action, leaves }) => action === 'remove' || leaves || (kind === 'issuer' && action === 'change'),
  );
  const rows = new Map<string, DependentRow>();
  for (const group of Map.groupBy(cutting, ({ kind, name, action }) => `${kind} ${name} ${action}`).values()) {
    if (group.some((one) => sectionOf(one) === 'secrets' && present.waiting?.includes(one.name))) continue;
    for (const body of previewsOf(group as [Change, ...Change[]])) {
      const isLost = (row: DependentRow): boolean =>
        !(body.unassign ?? body.moveHosts) || !willHave(row.secret, row.host ?? '');
      for (const row of (await previewChange(hub, body)).filter(isLost)) rows.set(JSON.stringify(row), row);
    }
  }
  return [...rows.values()];
}

/** Returns the preview requests for a group of changes with the same kind, name and action. */
function previewsOf(group: readonly [Change, ...Change[]]): PreviewBody[] {
  const [{ kind, name, action, value }] = group;
  const keys = group.map(({ key }) => key);
  switch (kind) {
    case 'secret':
      return [{ deleteSecret: name }];
    case 'pool':
      return [{ removePool: name }];
    case 'assignment':
      return [{ unassign: { secret: name, participants: keys } }];
    case 'member':
      return [{ moveHosts: { pool: name, add: [], remove: [], [action]: keys } }];
    case 'issuer':
      return [{ setIssuer: { secret: name, host: value as string } }];
    case 'verifier':
      return keys.map((key) => ({ removeVerifier: { secret: name, name: key } }));
    default:
      return [];
  }
}
