/**
 * Finds out how a server checks a secret, for `rollcall service connect`. `searchChecks` sends test requests to the
 * server's own ports, and `askForChecks` asks the operator for an example.
 *
 * The result is a front (a proxy that accepts both versions for the server), a check command (which tests one value
 * against the server), or both. The type `Checks` here describes where the server itself checks the secret.
 */

import { RollcallError } from '@rollcall/core/errors';
import { READY_METHODS } from '@rollcall/core/internal/run';
import { type Flags, joinPlaces, type Places, type TriedCheck } from '../target.ts';
import { toCheckCommand } from './curl-check.ts';
import { type Candidate, type Check, findCheck, USUAL_PATHS } from './find-check.ts';
import { type Example, readExample } from './read-example.ts';
import type { Port } from './server-ports.ts';

/** A secret that the server may check. A signing key (`isKey`) is never sent: requests contain only its signatures. */
export type Secret = Candidate & { readonly isKey: boolean };

export interface Server {
  readonly name: string;
  /** The ports at which a front could read its requests. */
  readonly ports: readonly Port[];
  /** The ports that cannot have a front, such as those with TLS or another protocol. */
  readonly otherPorts?: readonly Pick<Port, 'port'>[];
  /** None of its ports speaks HTTP or TLS, so no question mentions a request. */
  readonly lacksHttp?: boolean;
  /** The secrets that the server may check. */
  readonly secrets: readonly Secret[];
  /** Returns the start of a URL for one of its ports, by default the first. Absent if its address can change. */
  readonly originOf?: ((port?: number) => string) | undefined;
  /**
   * Runs a command as a check of this secret. Returns a description of the problem if it fails with the current value.
   */
  readonly tryCommand: (command: string, secret: string) => Promise<TriedCheck | string>;
}

/** A command that has succeeded with the current value of a secret. */
export interface WorkingCommand extends TriedCheck {
  readonly command: string;
  readonly secret: string;
}

/** The result of the operator's answer. It has no `fronts` and no `check` if the server does not check the secret. */
export interface Answered {
  readonly fronts: Checks;
  readonly check?: WorkingCommand;
  /** The text that the operator typed. */
  readonly answer?: string;
}

type Checked = Answered & { readonly check: WorkingCommand };

/** Each port at which the server checks the secret. */
export type Checks = readonly (Check & Pick<Port, 'listen'>)[];

export type Ask = (question: string) => Promise<string>;

const ATTEMPTS = 3;
const NO_SECRET = 'That does not match any secret of the program.';
const HOW = `If not, press Enter. If so, type a caller's request as a curl command. Write
TOKEN in place of the secret, JWT in place of a JWT that the secret signs, or
HMAC in place of a signature of the body:
  curl -H 'X-Key: TOKEN' /api/items
For another protocol, type a command that exits with 0 only if the server
accepts the value in the file "$SECRET_FILE". Rollcall sends the request now and
in each rotation, so choose one that changes nothing.`;
const HOW_WITHOUT_HTTP = `If not, press Enter. If so, type a command that exits with 0 only if the server
accepts the value in the file "$SECRET_FILE". Rollcall runs the command now and
in each rotation, so choose one that changes nothing.`;
const USES_VARIABLE = /\$\{?SECRET(?:_FILE)?\b/;

/**
 * Requests `paths` at each of the server's ports, and returns the ports at which the server checks a token. The result
 * covers only the first secret that is found, and is empty if there is none. `named` specifies where the request
 * carries the token. Keys are never sent.
 */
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

/**
 * Asks the operator for a request or command that shows how the server checks a secret, and tests the answer where it
 * can. An empty answer or "no" means that the server checks nothing. Throws `unit_check_unclear` after three answers
 * that do not work.
 */
export async function askForChecks(server: Server, ask: Ask): Promise<Answered> {
  const names = server.secrets.map(({ secret }) => secret).join(' or ');
  const ports = [...server.ports, ...(server.otherPorts ?? [])].map(({ port }) => port).join(' or ');
  const [where, how, prompt] = server.lacksHttp
    ? ['at', HOW_WITHOUT_HTTP, 'Command']
    : ['in requests to', HOW, 'Request'];
  let lead = `Does ${server.name} check ${names} ${where} port ${ports}?\n${how}`;
  for (let attempt = 1; ; attempt += 1) {
    const answer = (await ask(`${lead}\n${prompt}: `)).trim();
    if (/^(?:|no?)$/i.test(answer)) return { fronts: [] };
    const result = await evaluateAnswer(server, answer, ask);
    if (typeof result !== 'string') return { ...result, answer };
    if (attempt === ATTEMPTS) throw new RollcallError('unit_check_unclear', { cause: result });
    lead = `${result} Try again, or press Enter if the server does not check the secret.`;
  }
}

/**
 * Tests the operator's answer, and returns its result or a description of the problem. A plain HTTP request leads to a
 * front, and any other answer to a check command.
 */
async function evaluateAnswer(server: Server, answer: string, ask: Ask): Promise<Answered | string> {
  if (USES_VARIABLE.test(answer)) return tryAsCheck(server, answer, ask);
  if (server.lacksHttp && !answer.startsWith('curl ')) return 'The command must read the value from "$SECRET_FILE".';
  const example = readExample(answer);
  const isOtherPort = typeof example !== 'string' && server.otherPorts?.some(({ port }) => port === example.port);
  if (server.ports.length === 0 || isOtherPort || /\bhttps:\/\//i.test(answer)) return tryExample(server, answer, ask);
  if (typeof example === 'string') return example;
  const fronts = await evaluateExample(server, example, ask);
  if (typeof fronts !== 'string') return { fronts };
  // Some servers check the token only for methods other than GET, so try the request itself as a check command.
  const [port, ...more] = server.ports.filter((one) => one.port === (example.port ?? one.port));
  const hasOtherMethod = example.isProvable && READY_METHODS.includes(example.method);
  if (!hasOtherMethod || port === undefined || more.length > 0) return fronts;
  const tried = await tryExample(server, answer, ask);
  if (typeof tried === 'string') return tried;
  if (tried.check.isHealthOnly) return 'That request also succeeds with a wrong token.';
  const path = `${example.method} ${example.path}`;
  return { ...tried, fronts: [{ secret: tried.check.secret, path, places: example.places, listen: port.listen }] };
}

/** Converts an example request to a check command, and runs it. Returns a description of the problem if that fails. */
async function tryExample(server: Server, example: string, ask: Ask): Promise<Checked | string> {
  if (server.originOf === undefined && !/\bhttps?:\/\//i.test(example))
    return 'Write the whole URL, with the port that reaches the service from this host. Or write any command that reads "$SECRET_FILE".';
  const command = /^(?:curl\s|[-/:])/.test(example)
    ? toCheckCommand(example, server.originOf ?? (() => ''))
    : undefined;
  if (command === undefined)
    return 'Write a curl command with TOKEN and one address, and without a pipe. Or write any command that reads "$SECRET_FILE".';
  return tryAsCheck(server, command, ask);
}

async function tryAsCheck(server: Server, command: string, ask: Ask): Promise<Checked | string> {
  const secret = await chooseSecret(server.secrets, ask);
  if (secret === undefined) return NO_SECRET;
  const tried = await server.tryCommand(command, secret);
  return typeof tried === 'string' ? tried : { fronts: [], check: { ...tried, command, secret } };
}

async function chooseSecret(secrets: readonly Secret[], ask: Ask): Promise<string | undefined> {
  const names = secrets.map(({ secret }) => secret);
  const chosen = names.length > 1 ? (await ask(`Which secret is that, ${names.join(' or ')}? `)).trim() : names[0];
  return names.find((name) => name === chosen);
}

/**
 * Returns where the server checks the secret according to a plain HTTP example, or a description of the problem.
 * Confirms the example with GET requests if it is provable, and otherwise trusts it.
 */
async function evaluateExample(
  server: Server,
  { port, path, places, isProvable }: Example,
  ask: Ask,
): Promise<Checks | string> {
  // Try all ports if the example's port matches none, because a container's port may be published under another number.
  const named = server.ports.filter((one) => one.port === port);
  const ports = named.length > 0 ? named : server.ports;
  if (isProvable) {
    const statuses = new Set<number | undefined>();
    const recordingStatuses = (one: Port): Port => ({
      ...one,
      get: async (...request) => {
        const status = await one.get(...request);
        statuses.add(status);
        return status;
      },
    });
    const checks = await searchChecks(
      { ...server, ports: ports.map(recordingStatuses) },
      [path],
      Object.keys(places).length > 0 ? places : undefined,
    );
    const seen = [...statuses].map((status) => status ?? 'nothing').join(' and ');
    const problem = `A GET request for that path must fail without the secret, and succeed with it. The server answered ${seen}.`;
    return checks.length > 0 ? checks : problem;
  }
  const [only, ...otherPorts] = ports;
  if (only === undefined || otherPorts.length > 0) return `Put the port before the path, as in :${only?.port}/api.`;
  const isSigned = (places.jwt ?? places.hmacHeader) !== undefined;
  const secret = await chooseSecret(
    server.secrets.filter(({ isKey }) => isSigned || !isKey),
    ask,
  );
  if (secret === undefined) return NO_SECRET;
  return [{ secret, path, places, listen: only.listen }];
}

/**
 * Returns the `service connect` flags of a front for these ports, or `undefined` if there are none. `all` are the
 * program's secrets. The flags include `--share-port`, so that the front rejects no request that the server accepts.
 */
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
