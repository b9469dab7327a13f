/**
 * The routes that the dashboard calls. The protocol's own table would bring all its schemas into the bundle, so this
 * one repeats the method, path and role. A test compares both.
 */
import type { AnswerOf, BodyOf, QueryOf, RouteName, routes as table } from '@rollcall/protocol';

export const routes = {
  hubStatus: ['GET', '/v1/status', 'viewer'],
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
