/**
 * What an operator token may do if it is limited to pools and secrets. A route without a rule here is refused. The role
 * applies too. No rule may let the operator act as a host that has other secrets, or change who is in a pool.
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
  allows(scope: OperatorScope, call: Request<R>, hub: Basics): boolean | Promise<boolean>;
  /** Removes what is out of scope from the answer. */
  narrow?(scope: OperatorScope, answer: AnswerOf<R>): AnswerOf<R>;
}

type Check = Pick<Rule<Route>, 'allows'>;

const always = { allows: () => true };
const ownPool: Check = { allows: ({ pools }, { params }) => pools.includes(params['name'] ?? '') };
const ownSecret: Check = { allows: ({ secrets }, { params }) => secrets.includes(params['name'] ?? '') };
const ownHost: Check = { allows: (scope, { params }, hub) => isInPools(hub, scope, params['host'] ?? '') };
const ownRotation: Check = {
  async allows({ secrets }, { params: { id = '' } }, { db, vault }) {
    return secrets.includes((await findRotation(db, vault, id))?.secret ?? id);
  },
};
const ownSecretInBody = {
  allows: ({ secrets }: OperatorScope, { body }: { readonly body: { readonly secret: string } }) =>
    secrets.includes(body.secret),
};
/** The handler selects the hosts with `poolFilter`. */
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
  // The session has the limits of the token that created its link.
  createSignInLink: always,
  // Commands need the hub's time. The details of checks may name any host or secret.
  hubStatus: {
    ...always,
    narrow: (_, status) => ({ ...status, checks: status.checks.map((check) => ({ ...check, detail: '' })) }),
  },

  // The handlers read only what is in scope, and check each change by the rule of its own route.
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
    // Whoever has the token can join, and receives every secret of the pool.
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

  // The handler selects the secrets, so that it plans no others.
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
        // A member may have the id `all`, which here means every host.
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

  // A policy lets the hub do only what the operator may do by hand.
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

/** Call when identifying the operator, so that this also covers routes that are registered in another way, such as streams. */
export function assertRouteInScope(scope: OperatorScope | undefined, request: FastifyRequest): void {
  if (scope !== undefined && !byRoute.has(`${request.method} ${request.routeOptions.url}`))
    throw new RollcallError('out_of_scope');
}

/** Throws `out_of_scope`, whether or not the thing that the request names exists. */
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

/** The pools whose hosts a list shows; `undefined` for all hosts. Throws `pool_unknown`. */
export function poolFilter(
  { registry }: Caches,
  scope: OperatorScope | undefined,
  name: string | undefined,
): readonly string[] | undefined {
  if (name === undefined) return scope?.pools;
  if (!registry.pools.has(name)) throw new RollcallError('pool_unknown', { name });
  return [name];
}

async function isInPools({ db, vault }: Basics, { pools }: OperatorScope, hostOrPool: string): Promise<boolean> {
  const named = poolNamedBy(hostOrPool);
  if (named !== undefined) return pools.includes(named);
  const member = await findMember(db, vault, hostOrPool);
  if (member === undefined || !pools.includes(member.pool)) return false;
  return member.state === 'member' || (await findPoolOf(db, vault, member)) !== undefined;
}
