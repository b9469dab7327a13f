/** Finds out whether an HTTP server checks a token, and where. It sends only GET, and puts the token into no URL. */
import { judgeProbeStatus } from '@rollcall/core/rotation';

/** Resolves to the status, or to `undefined` without an answer in HTTP. */
export type Get = (path: string, headers: Readonly<Record<string, string>>) => Promise<number | undefined>;

export interface Candidate {
  readonly secret: string;
  readonly token: string;
  /** Of the same form. */
  readonly wrong: string;
}

export interface Check {
  readonly secret: string;
  readonly path: string;
  readonly headers: readonly string[];
}

/** Pages that only read. */
export const USUAL_PATHS: readonly string[] = [
  ...['/', '/metrics', '/version', '/status', '/stats'],
  ...['/api', '/api/', '/api/status', '/api/user', '/api/v1/', '/api/v1/user'],
];
const HEADERS = ['X-Node-Token', 'X-API-Key', 'X-API-Token', 'X-Auth-Token', 'Api-Key', 'Private-Token'];
const SCHEMES = ['Bearer ', 'Token ', 'token ', ''];
/** A server may lock out a caller that it refuses often. */
const REFUSING_PATHS = 3;

/** `undefined` does not show that the server checks nothing: it may do so at another path, or in another place. */
export async function findCheck(
  get: Get,
  paths: readonly string[],
  candidates: readonly Candidate[],
): Promise<Check | undefined> {
  const judge = async (...[path, headers]: Parameters<Get>): Promise<string | null> =>
    judgeProbeStatus((await get(path, headers)) ?? 0);
  const bare = await Promise.all(paths.map((path) => judge(path, {})));
  for (const path of paths.filter((_, at) => bare[at] === 'refused').slice(0, REFUSING_PATHS))
    for (const { secret, token, wrong } of candidates) {
      const placesOf = (value: string): Record<string, string>[] => [
        ...SCHEMES.map((scheme) => ({ Authorization: scheme + value })),
        Object.fromEntries(HEADERS.map((name) => [name, value])),
      ];
      const takes = async (headers: Record<string, string>): Promise<boolean> =>
        (await judge(path, headers)) === 'accepted';
      const [controls, accepted] = [placesOf(wrong), await Promise.all(placesOf(token).map(takes))];
      const [inAuthorization, inOther] = [accepted.slice(0, -1).includes(true), accepted.at(-1)];
      const named = inOther ? await Promise.all(HEADERS.map((name) => takes({ [name]: token }))) : [];
      const headers = [...(inAuthorization ? ['Authorization'] : []), ...HEADERS.filter((_, at) => named[at])];
      const control = controls[accepted.indexOf(true)];
      if (control && headers.length > 0 && (await judge(path, control)) === 'refused') return { secret, path, headers };
    }
  return undefined;
}
