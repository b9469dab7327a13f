/** Finds out whether an HTTP server checks a token, and where. It sends only GET, and puts the token into no URL. */

import { judgeProbeStatus } from '@rollcall/core/rotation';
import { joinPlaces, type Places } from '../target.ts';

type Headers = Readonly<Record<string, string>>;

/** Resolves to the status, or to `undefined` without an answer in HTTP. */
export type Get = (path: string, headers: Headers) => Promise<number | undefined>;

export interface Candidate {
  readonly secret: string;
  readonly token: string;
  /** Of the same form. */
  readonly wrong: string;
  /** Those whose password it may be. */
  readonly users?: readonly string[];
}

export interface Check {
  readonly secret: string;
  readonly path: string;
  readonly places: Places;
}

type Way = readonly [kind: 'header' | 'basicUser' | 'cookie', name: string, present: (token: string) => Headers];

/** Pages that only read. */
export const USUAL_PATHS: readonly string[] = [
  ...['/', '/metrics', '/version', '/status', '/stats'],
  ...['/api', '/api/', '/api/status', '/api/user', '/api/v1/', '/api/v1/user'],
];
const HEADERS = ['X-Node-Token', 'X-API-Key', 'X-API-Token', 'X-Auth-Token', 'Api-Key', 'Private-Token'];
const SCHEMES = ['Bearer ', 'Token ', 'token ', ''];
/** A server may lock out a caller that it refuses often. */
const REFUSING_PATHS = 3;

/**
 * Without `named`, it tries the usual places.
 * `undefined` does not show that the server checks nothing: it may do so at another path, or in another place.
 */
export async function findCheck(
  get: Get,
  paths: readonly string[],
  candidates: readonly Candidate[],
  named?: Places,
): Promise<Check | undefined> {
  const judge = async (path: string, headers: Headers): Promise<string | null> =>
    judgeProbeStatus((await get(path, headers)) ?? 0);
  const bare = await Promise.all(paths.map((path) => judge(path, {})));
  for (const path of paths.filter((_, at) => bare[at] === 'refused').slice(0, REFUSING_PATHS))
    for (const { secret, token, wrong, users = [] } of candidates) {
      const ways = waysOf(named ?? { header: ['Authorization', ...HEADERS], basicUser: users });
      const taken = await listTaken(ways, token, async (headers) => (await judge(path, headers)) === 'accepted');
      if (taken[0] === undefined || (await judge(path, taken[0][2](wrong))) !== 'refused') continue;
      return { secret, path, places: joinPlaces(taken.map(([kind, name]) => ({ [kind]: [name] }))) };
    }
  return undefined;
}

function waysOf({ header = [], basicUser = [], cookie = [] }: Places): Way[] {
  return [
    ...header.flatMap((name) =>
      (isAuthorization(name) ? SCHEMES : ['']).map(
        (scheme): Way => ['header', name, (one) => ({ [name]: scheme + one })],
      ),
    ),
    ...basicUser.map(
      (user): Way => [
        'basicUser',
        user,
        (one) => ({ Authorization: `Basic ${Buffer.from(`${user}:${one}`).toString('base64')}` }),
      ],
    ),
    ...cookie.map((name): Way => ['cookie', name, (one) => ({ Cookie: `${name}=${one}` })]),
  ];
}

/** The other headers first go in one request, so that a server which takes none of them refuses only once. */
async function listTaken(
  ways: readonly Way[],
  token: string,
  takes: (headers: Headers) => Promise<boolean>,
): Promise<Way[]> {
  const others = ways.filter(([kind, name]) => kind === 'header' && !isAuthorization(name));
  const together = Object.fromEntries(others.flatMap(([, , present]) => Object.entries(present(token))));
  const skipsOthers = others.length > 1 && !(await takes(together));
  const tried = ways.filter((way) => !skipsOthers || !others.includes(way));
  const results = await Promise.all(tried.map(([, , present]) => takes(present(token))));
  return tried.filter((_, at) => results[at]);
}

function isAuthorization(header: string): boolean {
  return header.toLowerCase() === 'authorization';
}
