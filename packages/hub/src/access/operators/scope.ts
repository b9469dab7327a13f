/**
 * Enforces the scope of an operator token that is limited to certain pools (named groups of hosts) and secrets. Each
 * route that such a token may use has a rule here, and all other routes are refused. The operator's role applies in
 * addition.
 *
 * No rule may let the operator act as a host that has other secrets, or change which hosts are in a pool.
 */
import { RollcallError } from '@rollcall/core/errors';
import { ALL_HOSTS, POOL_PREFIX, poolNamedBy } from '@rollcall/core/keys';
import {
  type AnswerOf,
  type Calendar,
  type OperatorScope,
  type Route,
  type RouteName,
  routes,
} from '@rollcall/protocol';
import type { FastifyRequest } from 'fastify';
import { findMember, findPoolOf } from '../../fleet/pools/pool-rows.ts';
import type { Call } from '../../http/register.ts';
import type { Basics, Caches } from '../../hub.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';

type Request<R extends Route> = Pick<Call<R>, 'params' | 'body' | 'query'>;

interface Rule<R extends Route> {
  /** Returns whether the request is within the scope. */
  allows(scope: OperatorScope, call: Request<R>, hub: Basics): boolean | Promise<boolean>;
  /** Returns the answer without the parts that are out of scope. */
  narrow?(scope: OperatorScope, answer: AnswerOf<R>): AnswerOf<R>;
}

type Check = Pick<Rule<Route>, 'allows'>;

const always = { allows: () => true };
const ownPool: Check = { allows: ({ pools }, { params }) => pools.includes(params['name'] ?? '') };
const ownSecret: Check = { allows: ({ secrets }, { params }) => secrets.includes(params['name'] ?? '') };
const ownHost: Check = { allows: (scope, { params }, hub) => isInPools(hub, scope, params['host'] ?? '') };
/** `:id` is the id of a rotation or the name of a secret. */
const ownRotation: Check = {
  async allows({ secrets }, { params: { id = '' } }, { db, vault }) {
    return secrets.includes((await findRotation(db, vault, id))?.secret ?? id);
  },
};
const ownSecretInBody = {
  allows: ({ secrets }: OperatorScope, { body }: { readonly body: { readonly secret: string } }) =>
    secrets.includes(body.secret),
};
/** Without a pool in the query, the handler limits the hosts to the scope with `poolFilter`. */
const ownPoolInQuery = {
  allows: ({ pools }: OperatorScope, { query }: { readonly query: { readonly pool?: string } }) =>
    query.pool === undefined || pools.includes(query.pool),
};

function ownCalendar({ secrets }: OperatorScope, all: Calendar): Calendar {
  const isOwn = ({ secret }: { readonly secret: string }): boolean => secrets.includes(secret);
  const rotations = all.rotations?.filter(isOwn) ?? [];
  return { schedules: all.schedules.filter(isOwn), ...(rotations.length > 0 && { rotations }) };
}

const rules: { readonly [Name in RouteName]?: Rule<(typeof routes)[Name]> } = {
  openApi: always,
  changes: always,
  // A dashboard session inherits the scope of the token that created its link.
  createSignInLink: always,
  // Commands need the hub's time from its status. The details of checks are removed, because they may mention any host
  // or secret.
  hubStatus: {
    ...always,
    narrow: (_, status) => ({ ...status, checks: status.checks.map((check) => ({ ...check, detail: '' })) }),
  },

  // These handlers read only what is in scope, and check each change by the rule of the route that would make it.
  exportSetup: always,
  planSetup: always,
  applySetup: always,

  listPools: {
    ...always,
    narrow: ({ pools }, all) => ({
      pools: all.pools.filter(({ name }) => pools.includes(name)),
      unreadable: all.unreadable.filter((name) => pools.includes(name)),
    }),
  },
  showPool: ownPool,
  expirePool: ownPool,
  setPool: {
    allows: (scope, call, hub) =>
      Object.keys(call.body).every((key) => key === 'revokeTokens') && ownPool.allows(scope, call, hub),
  },
  issuePoolToken: {
    // Whoever has a pool token can join and receive every secret of the pool, so all of them must be in scope.
    async allows({ pools, secrets }, { params: { name = '' } }, { db, vault }) {
      return (
        pools.includes(name) &&
        (await listTokensOf(db, vault, POOL_PREFIX + name)).every((secret) => secrets.includes(secret))
      );
    },
  },

  listHosts: ownPoolInQuery,
  fleet: ownPoolInQuery,
  showHost: ownHost,
  showPin: ownHost,
  suspendHost: ownHost,
  resumeHost: ownHost,
  evictHost: ownHost,
  // `manage-hosts/limited-operators.ts` also checks, under the write lock, that this undoes no ban or eviction.
  removeHost: ownHost,
  reclaimHost: ownHost,
  issueSignOn: ownHost,

  // The handler itself selects the secrets in scope, so that it computes no plans for the others.
  listSummaries: always,
  listSecrets: {
    ...always,
    narrow: ({ secrets }, all) => ({ secrets: all.secrets.filter(({ name }) => secrets.includes(name)) }),
  },
  showSecret: ownSecret,
  showMap: ownSecret,
  previewChange: {
    ...always,
    narrow: ({ pools, secrets }, all) => ({
      ...(secrets.includes(all.neededByData ?? '') && all),
      dependents: all.dependents.filter(({ pool, secret }) => pools.includes(pool ?? '') || secrets.includes(secret)),
    }),
  },
  listOwners: ownSecret,
  listVerifiers: ownSecret,
  planRotation: ownSecret,
  acceptUnverified: ownSecret,
  retireDependents: ownSecret,
  showScan: ownSecret,
  scanHosts: ownSecret,
  dismissCopy: ownSecret,
  enableVersion: ownSecret,
  disableVersion: ownSecret,
  destroyVersion: ownSecret,
  changeParticipants: {
    async allows(scope, call, hub) {
      for (const participant of [...(call.body.add ?? []), ...(call.body.remove ?? [])]) {
        // A member of a pool may have the id `all`, but here that word means every host.
        if (participant === ALL_HOSTS || !(await isInPools(hub, scope, participant))) return false;
      }
      return ownSecret.allows(scope, call, hub);
    },
  },

  listRotations: {
    ...always,
    narrow: ({ secrets }, all) => ({ rotations: all.rotations.filter(({ secret }) => secrets.includes(secret)) }),
  },
  startRotation: ownSecretInBody,
  startRehearsal: ownSecretInBody,
  showRehearsal: ownRotation,
  showRotation: ownRotation,
  advanceRotation: ownRotation,
  pauseRotation: ownRotation,
  resumeRotation: ownRotation,
  rollBackRotation: ownRotation,
  excludeRotation: ownRotation,
  setDeadline: ownRotation,

  // A policy only lets the hub do automatically what the operator may do by hand.
  showPolicy: ownSecret,
  changePolicy: ownSecret,
  listSchedules: { ...always, narrow: ownCalendar },
  scheduleRotations: { ...ownSecretInBody, narrow: ownCalendar },
  scheduleRehearsals: { ...ownSecretInBody, narrow: ownCalendar },
  unscheduleRotations: { ...ownSecret, narrow: ownCalendar },
  removeSchedule: { ...ownSecret, narrow: ownCalendar },
};

const byRoute = new Map(
  Object.entries(rules).map(([name, rule]) => {
    const { method, path } = routes[name as RouteName];
    return [`${method} ${path}`, rule as Rule<Route>];
  }),
);

/**
 * Throws `out_of_scope` if the operator has a scope and the request's route has no rule. Call it when identifying the
 * operator, so that it also covers routes that are registered in another way, such as streams.
 */
export function assertRouteInScope(scope: OperatorScope | undefined, request: FastifyRequest): void {
  if (scope !== undefined && !byRoute.has(`${request.method} ${request.routeOptions.url}`))
    throw new RollcallError('out_of_scope');
}

/**
 * Checks a request against the rule of its route, calls `answer`, and returns the result without what is out of scope.
 * Throws `out_of_scope` if the rule refuses the request, whether or not the requested object exists.
 */
export async function answerInScope<R extends Route>(
  hub: Basics,
  scope: OperatorScope,
  route: R,
  call: Request<R>,
  answer: () => Promise<AnswerOf<R>>,
): Promise<AnswerOf<R>> {
  const rule = byRoute.get(`${route.method} ${route.path}`);
  if (rule === undefined || !(await rule.allows(scope, call, hub))) throw new RollcallError('out_of_scope');
  const whole = await answer();
  return (rule.narrow?.(scope, whole) ?? whole) as AnswerOf<R>;
}

/**
 * Returns the pools whose hosts a list shows: the pool `name` if given, or else the pools of the scope. `undefined`
 * means all hosts. Throws `pool_unknown` for an unknown `name`, but does not check that `name` is in scope.
 */
export function poolFilter(
  { registry }: Caches,
  scope: OperatorScope | undefined,
  name: string | undefined,
): readonly string[] | undefined {
  if (name === undefined) return scope?.pools;
  if (!registry.pools.has(name)) throw new RollcallError('pool_unknown', { name });
  return [name];
}

/** Returns whether a pool is in the scope, or a host belongs to such a pool. */
async function isInPools({ db, vault }: Basics, { pools }: OperatorScope, hostOrPool: string): Promise<boolean> {
  const named = poolNamedBy(hostOrPool);
  if (named !== undefined) return pools.includes(named);
  const member = await findMember(db, vault, hostOrPool);
  if (member === undefined || !pools.includes(member.pool)) return false;
  return member.state === 'member' || (await findPoolOf(db, vault, member)) !== undefined;
}
