/** Decides whether a program needs a front, by asking its own ports, and else the operator. */

import { RollcallError } from '@rollcall/core/errors';
import { type Flags, joinPlaces, type Places } from '../target.ts';
import { type Candidate, type Check, findCheck, USUAL_PATHS } from './find-check.ts';
import type { Port } from './http-ports.ts';
import { type Example, readExample } from './read-example.ts';

/** A key is never sent. Requests can only have its signature. */
export type Secret = Candidate & { readonly isKey: boolean };

export interface Server {
  readonly name: string;
  readonly ports: readonly Port[];
  /** Those that it may check. */
  readonly secrets: readonly Secret[];
}

/** Each port at which the server checks the secret. */
export type Checks = readonly (Check & Pick<Port, 'listen'>)[];

export type Ask = (question: string) => Promise<string>;

const ATTEMPTS = 3;
const HOW = `If not, press Enter. If so, show a caller's request as a curl command, with
TOKEN for the secret, JWT for one that it signs, or HMAC for a signed body:
  curl -H 'X-Key: TOKEN' /api/items
Rollcall sends only GET to that path, so choose one that changes nothing.`;

export function searchChecks(server: Server, paths: readonly string[] = USUAL_PATHS, named?: Places): Promise<Checks> {
  const tokens = server.secrets.filter(({ isKey }) => !isKey);
  const search = async ({ get, listen }: Port): Promise<Checks> => {
    const check = tokens.length > 0 ? await findCheck(get, paths, tokens, named) : undefined;
    return check ? [{ ...check, listen }] : [];
  };
  return Promise.all(server.ports.map(search)).then((found) =>
    found.flat().filter(({ secret }, _, [first]) => secret === first?.secret),
  );
}

/** Resolves to none if the operator says so. Throws `unit_check_unclear` after several answers that do not fit. */
export async function askForChecks(server: Server, ask: Ask): Promise<Checks> {
  const names = server.secrets.map(({ secret }) => secret).join(' or ');
  const ports = server.ports.map(({ port }) => port).join(' or ');
  let lead = `Does ${server.name} check ${names} in requests to port ${ports}?\n${HOW}`;
  for (let attempt = 1; ; attempt += 1) {
    const answer = (await ask(`${lead}\nRequest: `)).trim();
    if (/^(?:|no?)$/i.test(answer)) return [];
    const example = readExample(answer);
    const result = typeof example === 'string' ? example : await follow(server, example, ask);
    if (typeof result !== 'string') return result;
    if (attempt === ATTEMPTS) throw new RollcallError('unit_check_unclear', { cause: result });
    lead = `${result} Try again, or press Enter if it checks nothing.`;
  }
}

/** Resolves to the problem if the example does not fit. */
async function follow(server: Server, { port, path, places, isProvable }: Example, ask: Ask): Promise<Checks | string> {
  // The port of a container may have another number outside.
  const named = server.ports.filter((one) => one.port === port);
  const ports = named.length > 0 ? named : server.ports;
  if (isProvable) {
    const statuses = new Set<number | undefined>();
    const noting = (one: Port): Port => ({
      ...one,
      get: async (...request) => {
        const status = await one.get(...request);
        statuses.add(status);
        return status;
      },
    });
    const checks = await searchChecks(
      { ...server, ports: ports.map(noting) },
      [path],
      Object.keys(places).length > 0 ? places : undefined,
    );
    const seen = [...statuses].map((status) => status ?? 'nothing').join(' and ');
    const problem = `A GET of that path must be refused without the secret, and succeed with it. The server answered ${seen}.`;
    return checks.length > 0 ? checks : problem;
  }
  const [only, ...otherPorts] = ports;
  if (only === undefined || otherPorts.length > 0) return `Put the port before the path, as in :${only?.port}/api.`;
  const isSigned = (places.jwt ?? places.hmacHeader) !== undefined;
  const names = server.secrets.flatMap(({ secret, isKey }) => (isSigned || !isKey ? secret : []));
  const secret = names.length > 1 ? (await ask(`Which secret is that, ${names.join(' or ')}? `)).trim() : names[0];
  if (secret === undefined || !names.includes(secret)) return 'No secret of the program fits that.';
  return [{ secret, path, places, listen: only.listen }];
}

/** With `--share-port`, the front refuses nothing that the server accepts. `all` are the secrets of the program. */
export function flagsOf(checks: Checks, all: readonly string[]): Flags | undefined {
  if (checks[0] === undefined) return undefined;
  return {
    ...(all.length > 1 && { secret: [...new Set([checks[0].secret, ...all])] }),
    listen: checks.map(({ listen }) => listen),
    ...joinPlaces(checks.map(({ places }) => places)),
    sharePort: true,
    readyPath: checks.map(({ path }) => path),
  };
}
