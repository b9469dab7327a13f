/**
 * The routes that the dashboard calls. The protocol's own table would bring all its schemas into the bundle, so this
 * one repeats the method, path and role. A test compares both.
 */
import type { AnswerOf, BodyOf, QueryOf, RouteName, routes as table } from '@rollcall/protocol';

export const routes = {
  signInMethods: ['GET', '/v1/sign-in', 'public'],
  signIn: ['POST', '/v1/sign-in', 'self-proving'],
  showSession: ['GET', '/v1/session', 'session'],
  signOut: ['POST', '/v1/sign-out', 'session'],

  changes: ['GET', '/v1/changes', 'viewer'],
  fleet: ['GET', '/v1/fleet', 'viewer'],
  history: ['GET', '/v1/history', 'viewer'],
  hubStatus: ['GET', '/v1/status', 'viewer'],
  listAudit: ['GET', '/v1/audit', 'viewer'],
  listPins: ['GET', '/v1/pins', 'viewer'],
  listPools: ['GET', '/v1/pools', 'viewer'],
  listRotations: ['GET', '/v1/rotations', 'viewer'],
  listSchedules: ['GET', '/v1/schedules', 'viewer'],
  listSecrets: ['GET', '/v1/secrets', 'viewer'],
  listSummaries: ['GET', '/v1/secret-summaries', 'viewer'],
  planRotation: ['GET', '/v1/secrets/:name/plan', 'viewer'],
  showHost: ['GET', '/v1/hosts/:host', 'viewer'],
  showMap: ['GET', '/v1/secrets/:name/map', 'viewer'],
  showPin: ['GET', '/v1/pins/:host', 'viewer'],
  showPolicy: ['GET', '/v1/secrets/:name/policy', 'viewer'],
  showPool: ['GET', '/v1/pools/:name', 'viewer'],
  showRehearsal: ['GET', '/v1/rehearsals/:id', 'viewer'],
  showRevocations: ['GET', '/v1/revocations', 'viewer'],
  showRotation: ['GET', '/v1/rotations/:id', 'viewer'],

  advanceRotation: ['POST', '/v1/rotations/:id/advance', 'operator'],
  approvePin: ['POST', '/v1/pins/:host/approve', 'operator'],
  approveRecovery: ['POST', '/v1/hosts/:host/recover', 'operator'],
  changePolicy: ['POST', '/v1/secrets/:name/policy', 'operator'],
  disableVersion: ['POST', '/v1/secrets/:name/disable', 'operator'],
  dismissCopy: ['POST', '/v1/secrets/:name/dismiss', 'operator'],
  enableVersion: ['POST', '/v1/secrets/:name/enable', 'operator'],
  evictHost: ['POST', '/v1/hosts/:host/evict', 'operator'],
  excludeRotation: ['POST', '/v1/rotations/:id/exclude', 'operator'],
  pauseRotation: ['POST', '/v1/rotations/:id/pause', 'operator'],
  rejectPin: ['POST', '/v1/pins/:host/reject', 'operator'],
  resumeHost: ['POST', '/v1/hosts/:host/resume', 'operator'],
  resumeRotation: ['POST', '/v1/rotations/:id/resume', 'operator'],
  rollBackRotation: ['POST', '/v1/rotations/:id/rollback', 'operator'],
  scanHosts: ['POST', '/v1/secrets/:name/scan', 'operator'],
  startRehearsal: ['POST', '/v1/rehearsals', 'operator'],
  startRotation: ['POST', '/v1/rotations', 'operator'],
  suspendHost: ['POST', '/v1/hosts/:host/suspend', 'operator'],
} as const satisfies Partial<Record<RouteName, readonly [method: string, path: string, role: string]>>;

export type Name = keyof typeof routes;
export type Answer<N extends Name> = AnswerOf<(typeof table)[N]>;

export interface Input<N extends Name> {
  /** Replace `:host` and the like in the path. */
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: QueryOf<(typeof table)[N]>;
  readonly body?: BodyOf<(typeof table)[N]>;
}

/** Leaves out empty values of the query. */
export function urlOf<N extends Name>(name: N, { params = {}, query }: Input<N>): string {
  const path = routes[name][1].replaceAll(/:(\w+)/g, (_, key: string) => encodeURIComponent(params[key] ?? ''));
  const search = new URLSearchParams(Object.entries<string>(query ?? {}).filter(([, value]) => value)).toString();
  return search === '' ? path : `${path}?${search}`;
}
