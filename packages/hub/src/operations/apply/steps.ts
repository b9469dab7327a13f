/**
 * Translates the changes of a `rollcall apply` plan into steps. Each step performs the same database writes as an
 * individual command, and carries that command's route so that the same permissions apply. `apply-setup.ts` runs all
 * steps in one transaction. They are ordered so that everything a step refers to already exists.
 */

import { type Declaration, pickDeclaration } from '@rollcall/core/internal/declaring';
import {
  type Change,
  camelKeys,
  completeRule,
  type DeclaredOperator,
  type DeclaredPool,
  type DeclaredVerifier,
  type EntryKind,
  findNamed,
  idOf,
  keyOfRisk,
  listEntries,
  pathOf,
  referencesOf,
  scopeOf,
  sectionOf,
} from '@rollcall/core/internal/fleet-file';
import { normalizePolicy } from '@rollcall/core/internal/policy';
import { chooseProfile } from '@rollcall/core/internal/secret-kinds';
import { parseServiceIdentity } from '@rollcall/core/keys';
import { parseDuration } from '@rollcall/core/time';
import { type PoolSettings, type Route, routes } from '@rollcall/protocol';
import { releaseName } from '../../access/operators/limits.ts';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { findMember, readPool } from '../../fleet/pools/pool-rows.ts';
import type { Using } from '../../hub.ts';
import { writeIdentity } from '../../keys/certificates/assign-identity.ts';
import { deleteNames, insertNames } from '../../keys/names/grant-names.ts';
import { changePermission } from '../../secrets/adoption/permissions.ts';
import { updateVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { setRisks } from '../../secrets/rotation/acceptances.ts';
import { assignIssuer } from '../issued-login/set-issuer.ts';
import { createHostValidator, registerHosts } from '../join/register-hosts.ts';
import { changeOperator, insertOperator, revokeOperator } from '../manage-access/manage-operators.ts';
import { deletePool, insertPool, roleFor, updatePool } from '../manage-pools/manage-pools.ts';
import { ensureMasterKey, storeSecret, writeParticipants } from '../manage-secrets/create-secret.ts';
import { storeDeclaration } from '../manage-secrets/declare-secret.ts';
import { eraseSecret } from '../manage-secrets/delete-secret.ts';
import { writePolicy } from '../schedule/policies.ts';
import type { Plan } from './plan-setup.ts';

interface Write {
  /** The route of the equivalent command. Its required role and its rule for limited operators apply to the step. */
  readonly route: Route;
  readonly body?: object;
  write(): Promise<unknown>;
}

export interface Step extends Write {
  /** The name of the secret, pool or other entry that the step changes. Empty for the step that adds hosts. */
  readonly name: string;
  /** The location in the fleet file at which a problem with this step is reported. */
  readonly path: string[];
}

interface Work {
  readonly hub: Using<'evidence'>;
  readonly tx: Tx;
  readonly actor: Actor;
  readonly plan: Plan;
  /**
   * Secrets that have no value until a Kubernetes Secret is adopted. Their changes require the usual roles, but take
   * effect only at the adoption.
   */
  readonly waiting: ReadonlySet<string>;
  /** The initial value of each imported secret, in base64url. */
  readonly values: ReadonlyMap<string, { readonly value: string; readonly variable?: string; readonly weak?: boolean }>;
}

/** The changes that one phase selects for one name, such as all new assignments of one secret. */
interface Group {
  readonly name: string;
  readonly keys: string[];
  readonly changes: readonly [Change, ...Change[]];
}

type Select = (change: Change) => boolean;
/** One stage of the apply order, unrelated to the phases of a rotation: a filter for changes, and their translation. */
type Phase = readonly [select: (change: Change, plan: Plan) => boolean, translate: (work: Work, group: Group) => Write];

const any =
  (kind: EntryKind): Select =>
  (change) =>
    change.kind === kind;
const added =
  (kind: EntryKind): Select =>
  (change) =>
    change.kind === kind && change.action !== 'remove';
const removed =
  (kind: EntryKind): Select =>
  (change) =>
    change.kind === kind && change.action === 'remove';

/**
 * The order of the writes. Secrets come first, because adding a host creates a random master key if none exists.
 * Assignments are added before any is removed.
 */
const phases: readonly Phase[] = [
  [added('secret'), addSecret],
  [(change, plan) => any('declaration')(change) && !excludesSchedule(change, plan), setDeclaration],
  [any('adoption'), allowAdoption],
  [added('host'), addHosts],
  [(change) => added('pool')(change) || any('setting')(change), setPool],
  [added('assignment'), assign],
  [any('member'), setMembers],
  [removed('assignment'), assign],
  [added('issuer'), setIssuer],
  [any('verifier'), setVerifiers],
  [any('policy'), setPolicy],
  [(change, plan) => any('declaration')(change) && excludesSchedule(change, plan), setDeclaration],
  [any('risk'), acceptRisks],
  [added('identity'), assignIdentity],
  [removed('identity'), unassignIdentity],
  [
    removed('name'),
    ({ hub, tx, actor }, { name, keys }) => ({
      route: routes.removeNames,
      write: () => deleteNames(hub, tx, name, keys, actor),
    }),
  ],
  [
    added('name'),
    ({ hub, tx, actor }, { name, keys }) => ({
      route: routes.grantNames,
      write: () => insertNames(hub, tx, name, keys, actor),
    }),
  ],
  [any('operator'), setOperator],
  [
    removed('pool'),
    ({ hub, tx, actor }, { name }) => ({ route: routes.removePool, write: () => deletePool(hub, tx, name, actor) }),
  ],
];

/** Returns the steps for the plan, in the order in which they must run. Nothing is written until `write` is called. */
export function listSteps(work: Work): Step[] {
  const { hub, tx, actor, plan } = work;
  // A deletion that must wait for hosts to drop the secret writes nothing. It still requires the role for deleting,
  // because the related removals happen now.
  const deletion: Phase = [
    removed('secret'),
    (_, { name, changes: [{ waitsFor }] }) => ({
      route: routes.deleteSecret,
      write: async () => waitsFor ?? eraseSecret(hub, tx, name, actor),
    }),
  ];
  const ready = plan.changes.filter(({ waitsFor }) => waitsFor === undefined);
  return [
    ...phases.flatMap((phase) => stepsOf(work, phase, ready)),
    ...stepsOf(work, [any('identity'), assignIdentity], listEndangeredIdentities(plan)),
    ...stepsOf(work, [any('operator'), setOperator], listEndangeredLimits(plan)),
    ...stepsOf(work, deletion, plan.changes),
  ];
}

function stepsOf(work: Work, [select, translate]: Phase, all: readonly Change[]): Step[] {
  const groups = Map.groupBy(
    all.filter((change) => select(change, work.plan)),
    ({ kind, name }) => (kind === 'host' ? '' : name),
  );
  return [...groups].map(([name, found]) => {
    const changes = found as [Change, ...Change[]];
    const path =
      name === '' ? [sectionOf(changes[0])] : pathOf(changes.length > 1 ? { ...changes[0], key: '' } : changes[0]);
    const step = { name, path, ...translate(work, { name, changes, keys: changes.map(({ key }) => key) }) };
    const isDeferred = path[0] === 'secrets' && work.waiting.has(name) && changes[0].kind !== 'adoption';
    return isDeferred ? { ...step, write: async () => undefined } : step;
  });
}

/**
 * Returns the identity assignments that must be written again after the other steps. A host loses an identity when it
 * leaves its pool or the pool loses the identity, even if the file also assigns the identity to the host directly.
 */
function listEndangeredIdentities({ wanted, present, changes }: Plan): Change[] {
  const moved = new Set(changes.filter(any('member')).map(({ key }) => key));
  const reduced = new Set(changes.filter(removed('identity')).map(({ name }) => name));
  return Object.entries(wanted.identities ?? {}).flatMap(([name, holders]) =>
    holders
      .filter(
        (id) => (moved.has(id) || reduced.has(name)) && !id.includes(':') && present.hosts.get(id)?.status !== 'away',
      )
      .map((key): Change => ({ action: 'add', kind: 'identity', name, key })),
  );
}

/**
 * Returns the operators whose limits must be written again after the other steps. Creating a pool or secret removes its
 * name from all operators' limits, so that it does not inherit access from an earlier one with the same name. That
 * happens even if the file grants it to the same operators.
 */
function listEndangeredLimits({ wanted: { operators = {} }, changes }: Plan): Change[] {
  const changed = new Set(changes.map(idOf));
  return listEntries({ version: 1, operators })
    .filter((entry) => !changed.has(idOf(entry)) && referencesOf(entry).some((one) => changed.has(idOf(one))))
    .map((entry): Change => ({ ...entry, action: 'change' }));
}

function addSecret({ hub, tx, actor, values, plan }: Work, { name }: Group): Write {
  return {
    route: routes.createSecret,
    write: () => storeSecret(hub, tx, name, { ...declarationOf(plan, name), ...values.get(name) }, actor),
  };
}

function setDeclaration({ hub, tx, actor, plan }: Work, { name }: Group): Write {
  return {
    route: routes.declareSecret,
    write: () => storeDeclaration(hub, tx, name, declarationOf(plan, name), actor),
  };
}

function declarationOf({ wanted }: Plan, name: string): Declaration {
  return pickDeclaration(findNamed(wanted.secrets, name) ?? {});
}

/**
 * Returns whether the secret's declaration rules out scheduled rotations. Such a declaration must be written after the
 * schedule is removed. Any other declaration must be written before a new schedule.
 */
function excludesSchedule({ name }: Change, plan: Plan): boolean {
  const { use, expires = 'none' } = declarationOf(plan, name);
  return chooseProfile({ use, isFromVendor: expires !== 'none' }).unsupported.schedule !== undefined;
}

/**
 * Changes a secret's `adopt_from` list. This requires the same role as an import, because it lets a team choose the
 * first value and read later ones.
 */
function allowAdoption({ hub, tx, actor }: Work, { name, changes }: Group): Write {
  const uris = {
    added: changes.filter(added('adoption')).map(({ key }) => key),
    removed: changes.filter(removed('adoption')).map(({ key }) => key),
  };
  return {
    route: routes.createSecret,
    // A secret without a value exists only through its permission, so this change can create or delete it. In both
    // cases its name must be removed from the operators' limits.
    async write() {
      await releaseName(hub, tx, name, actor);
      await changePermission(hub, tx, name, uris, actor);
      await releaseName(hub, tx, name, actor);
    },
  };
}

function addHosts({ hub, tx, actor }: Work, { changes }: Group): Write {
  const ids = changes.map(({ name }) => name);
  return {
    route: routes.addHost,
    async write() {
      await ensureMasterKey(hub, tx, actor);
      const validate = await createHostValidator(hub, tx, ids);
      await registerHosts(
        hub,
        tx,
        ids.map((host) => validate({ host })),
        actor,
      );
    },
  };
}

function setPool({ hub, tx, actor, plan }: Work, { name, keys, changes }: Group): Write {
  const fields = changes.filter(any('setting')).map(({ key, value }) => [key, value ?? plan.present.poolDefaults[key]]);
  const { expire_after, jwt, ...plain } = Object.fromEntries(fields) as DeclaredPool;
  const body: PoolSettings = {
    ...camelKeys(plain),
    ...(keys.includes('expire_after') && { expireAfterMs: expire_after ? parseDuration(expire_after) : null }),
    ...(keys.includes('jwt') && { jwt: jwt ? camelKeys(completeRule(jwt)) : null }),
  };
  const [route, store] = changes.some(any('pool')) ? [routes.addPool, insertPool] : [routes.setPool, updatePool];
  return { route: { ...route, auth: roleFor(body) }, body, write: () => store(hub, tx, name, body, actor) };
}

function setMembers({ hub, tx, actor }: Work, { name, changes }: Group): Write {
  const body = {
    addHosts: changes.filter(added('member')).map(({ key }) => key),
    removeHosts: changes.filter(removed('member')).map(({ key }) => key),
  };
  return { route: routes.setPool, body, write: () => updatePool(hub, tx, name, body, actor) };
}

function assign({ hub, tx, actor }: Work, { name, keys, changes: [{ action }] }: Group): Write {
  const body = action === 'remove' ? { remove: keys } : { add: keys };
  return { route: routes.changeParticipants, body, write: () => writeParticipants(hub, tx, name, body, actor) };
}

function setIssuer({ hub, tx, actor }: Work, { name, changes: [{ value }] }: Group): Write {
  return { route: routes.setIssuer, write: () => assignIssuer(hub, tx, name, value as string, actor) };
}

function setVerifiers({ hub, tx, actor }: Work, { name, changes }: Group): Write {
  return {
    route: routes.changeVerifiers,
    async write() {
      for (const { key, value } of changes) {
        const body = value ? { add: { name: key, ...(value as Required<DeclaredVerifier>) } } : { remove: key };
        await updateVerifiers(hub, tx, name, body, actor);
      }
    },
  };
}

function setPolicy({ hub, tx, actor, plan }: Work, { name, changes }: Group): Write {
  const before = findNamed(plan.present.file.secrets, name)?.policy;
  const policy = normalizePolicy(
    camelKeys({ ...before, ...Object.fromEntries(changes.map(({ key, value }) => [key, value])) }),
  );
  return { route: routes.changePolicy, body: { set: policy }, write: () => writePolicy(hub, tx, name, policy, actor) };
}

function acceptRisks({ hub, tx, actor, plan }: Work, { name, keys }: Group): Write {
  const [before = [], wanted = []] = [plan.present.file, plan.wanted].map(
    ({ secrets }) => findNamed(secrets, name)?.accepted_risks,
  );
  const risks = [
    ...before.filter((risk) => !keys.includes(keyOfRisk(risk))),
    ...wanted.filter((risk) => keys.includes(keyOfRisk(risk))),
  ];
  return { route: routes.acceptUnverified, write: () => setRisks(hub, tx, name, risks, actor) };
}

function assignIdentity({ hub, tx, actor }: Work, { name, keys }: Group): Write {
  return {
    route: routes.assignIdentity,
    write: () => writeIdentity(hub, tx, 'assign', parseServiceIdentity(name), keys, actor),
  };
}

function unassignIdentity({ hub, tx, actor }: Work, { name, keys }: Group): Write {
  const identity = parseServiceIdentity(name);
  return {
    route: routes.unassignIdentity,
    async write() {
      const holders: string[] = [];
      for (const holder of keys) {
        // A host keeps an identity that it now has through its pool.
        const member = await findMember(tx, hub.vault, holder);
        if (!member || !(await readPool(tx, hub.vault, member.pool)).identities.includes(identity))
          holders.push(holder);
      }
      await writeIdentity(hub, tx, 'unassign', identity, holders, actor);
    },
  };
}

/**
 * Adds, changes or removes an operator. The token of a new operator is discarded, so that it appears in no log.
 * `operator rotate-token` creates the first usable token.
 */
function setOperator(
  { hub, tx, actor }: Work,
  { name, changes: [{ action, value, revokesToken = false }] }: Group,
): Write {
  if (action === 'remove') return { route: routes.removeOperator, write: () => revokeOperator(hub, tx, name, actor) };
  const { role } = value as DeclaredOperator;
  const scope = scopeOf(value as DeclaredOperator);
  return {
    route: routes.addOperator,
    write: () =>
      action === 'add'
        ? insertOperator(hub, tx, name, role, actor, scope)
        : changeOperator(hub, tx, { name, role, scope, revokesToken }, actor),
  };
}
