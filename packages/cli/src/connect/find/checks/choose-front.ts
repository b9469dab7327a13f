/** Finds out how a server checks a secret, by asking its own ports, and else the operator. The result is a front, a check or both. */

import { RollcallError } from '@rollcall/core/errors';
import { READY_METHODS } from '@rollcall/core/internal/run';
import { type Flags, joinPlaces, type Places, type TriedCheck } from '../target.ts';
import { toCheckCommand } from './curl-check.ts';
import { type Candidate, type Check, findCheck, USUAL_PATHS } from './find-check.ts';
import { type Example, readExample } from './read-example.ts';
import type { Port } from './server-ports.ts';

/** A key is never sent. Requests can only have its signature. */
export type Secret = Candidate & { readonly isKey: boolean };

export interface Server {
  readonly name: string;
  /** The ports at which a front could read its requests. */
  readonly ports: readonly Port[];
  /** Its ports with TLS or another protocol. */
  readonly otherPorts?: readonly Pick<Port, 'port'>[];
  /** None of its ports speaks HTTP or TLS, so no question mentions a request. */
  readonly lacksHttp?: boolean;
  /** Those that it may check. */
  readonly secrets: readonly Secret[];
  /** Returns the start of a URL for one of its ports, or by default for the first. Absent if its address can change. */
  readonly originOf?: ((port?: number) => string) | undefined;
  /** Runs a command as a check of this secret. Resolves to the problem if it fails with the current value. */
  readonly tryCommand: (command: string, secret: string) => Promise<TriedCheck | string>;
}

/** A command that has succeeded with the current value of a secret. */
export interface WorkingCommand extends TriedCheck {
  readonly command: string;
  readonly secret: string;
}

/** What the operator's answer has shown. Both parts are empty for a server that checks nothing. */
export interface Answered {
  readonly fronts: Checks;
  readonly check?: WorkingCommand;
  /** The answer itself. */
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

/** Asks how the server checks a secret. Throws `unit_check_unclear` after several answers that do not fit. */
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
    const result = await followAnswer(server, answer, ask);
    if (typeof result !== 'string') return { ...result, answer };
    if (attempt === ATTEMPTS) throw new RollcallError('unit_check_unclear', { cause: result });
    lead = `${result} Try again, or press Enter if the server does not check the secret.`;
  }
}

/** Resolves to the problem if the answer does not fit. Any request other than plain HTTP becomes a check. */
async function followAnswer(server: Server, answer: string, ask: Ask): Promise<Answered | string> {
  if (USES_VARIABLE.test(answer)) return tryAsCheck(server, answer, ask);
  if (server.lacksHttp && !answer.startsWith('curl ')) return 'The command must read the value from "$SECRET_FILE".';
  const example = readExample(answer);
  const isOtherPort = typeof example !== 'string' && server.otherPorts?.some(({ port }) => port === example.port);
  if (server.ports.length === 0 || isOtherPort || /\bhttps:\/\//i.test(answer)) return tryExample(server, answer, ask);
  if (typeof example === 'string') return example;
  const fronts = await follow(server, example, ask);
  if (typeof fronts !== 'string') return { fronts };
  // Some servers check the token only for another method than GET.
  const [port, ...more] = server.ports.filter((one) => one.port === (example.port ?? one.port));
  const hasOtherMethod = example.isProvable && READY_METHODS.includes(example.method);
  if (!hasOtherMethod || port === undefined || more.length > 0) return fronts;
  const tried = await tryExample(server, answer, ask);
  if (typeof tried === 'string') return tried;
  if (tried.check.isHealthOnly) return 'That request also succeeds with a wrong token.';
  const path = `${example.method} ${example.path}`;
  return { ...tried, fronts: [{ secret: tried.check.secret, path, places: example.places, listen: port.listen }] };
}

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
