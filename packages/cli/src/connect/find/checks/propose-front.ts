/**
 * Proposes the flags for a server that `rollcall service connect` has found on this host. A server that checks a token
 * needs a front (a proxy that accepts both versions for it) or a check (a command that tests one value against it).
 * This file first tries common HTTP paths at the server's ports, and then asks the operator.
 */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { namesHash } from '@rollcall/core/internal/managed-files';
import { isComposeUnit, isUserUnit } from '@rollcall/core/internal/units';
import { secretOf, withWrongSecret } from '@rollcall/core/issuers';
import { printable } from '@rollcall/core/wording';
import type { AgentChoice } from '../../../services/local-agent.ts';
import type { Context } from '../../../verb.ts';
import type { ManagedFilePlan } from '../../plan/managed-file.ts';
import { unitIdOf } from '../../records/unit-names.ts';
import { type Flags, fixOf, nameOfTarget, type Target } from '../target.ts';
import { askForChecks, flagsOf, type Secret, type Server, searchChecks } from './choose-front.ts';
import { findHttpsFront, type HttpsFront, type KnownChecks, readHttpsExample } from './https-front.ts';
import { listServerPorts, listUdpPorts, originOf, type ServerPort } from './server-ports.ts';
import { runnerOf, tryCheck } from './try-check.ts';

type Copies = ManagedFilePlan['copies'];

/**
 * Asks the operator where the server reads a second accepted token, and returns the flags for that. Callers pass
 * `undefined` instead of this function if the command may not ask any questions.
 */
export type AskForSecondary = (context: Context, name: string, ports: readonly ServerPort[]) => Promise<Flags>;

/** The flags for the server, and the result of its check if it gets one. */
export type Proposal = Pick<Target, 'flags' | 'triedCheck'> & {
  /** The alternative to those flags, for a server that accepts one token over HTTPS. */
  readonly httpsFront?: HttpsFront | undefined;
};

interface Subject {
  /** The secrets of the program. */
  readonly held: readonly HeldSecret[];
  /** The copies of those secrets in the program's files. */
  readonly copies: Copies;
  /**
   * Set if the program already has a front or a check: the secrets that those test. Any other secret can only get a
   * check.
   */
  readonly tested?: readonly string[] | undefined;
}

/**
 * Returns the proposed flags, or `undefined` if there is no secret or port to test, or the operator says that the
 * program checks nothing. Throws `unit_check_unclear` if only an operator could tell and none can be asked, or if the
 * operator's answers do not work.
 */
export async function proposeFront(
  context: Context,
  program: Target,
  { held, copies, tested }: Subject,
  options: AgentChoice,
  askForSecondary: AskForSecondary | undefined,
): Promise<Proposal | undefined> {
  const isOnlyCheck = tested !== undefined;
  const secrets = held
    .flatMap((one) => toCheckable(one, copies))
    .filter(({ secret, isKey }) => !isOnlyCheck || !(isKey || tested.includes(secret)));
  const found = secrets.length > 0 ? await listServerPorts(context, program) : [];
  // Consider ports other than plain HTTP only for tokens, because a key's signatures are recognized only in HTTP. If no
  // operator can be asked, ignore the ports whose protocol Rollcall does not know.
  const isAskedAbout = ({ protocol }: ServerPort): boolean =>
    protocol === 'http' ||
    (secrets.some(({ isKey }) => !isKey) && (askForSecondary !== undefined || protocol === 'tls'));
  const ports = found.filter(isAskedAbout);
  const mayAskAboutUdp = askForSecondary !== undefined && secrets.some(({ isKey }) => !isKey);
  const udpPorts = mayAskAboutUdp ? await listUdpPorts(context, program) : [];
  if (ports.length + udpPorts.length === 0) return undefined;
  const server = describeServer(context, program, { held, secrets, ports, udpPorts, isOnlyCheck });
  const all = held.map(({ secret }) => secret);
  const mayOfferHttps =
    askForSecondary !== undefined &&
    !isOnlyCheck &&
    !isUserUnit(unitIdOf(program.unit ?? '')) &&
    !isComposeUnit(program.unit ?? '');
  const withHttps = async (proposal: Proposal, known: KnownChecks): Promise<Proposal> =>
    mayOfferHttps ? { ...proposal, httpsFront: await findHttpsFront(server, ports, known, all) } : proposal;
  const usual = await searchChecks(server);
  if (usual.length > 0) return withHttps({ flags: flagsOf(usual, all) }, { checks: usual });
  if (askForSecondary === undefined)
    throw new RollcallError('unit_check_unclear', {
      cause: isUserUnit(unitIdOf(program.unit ?? ''))
        ? 'it listens on a port, and a user unit can only be tested with a check command'
        : `Rollcall has found no path at which it checks ${secrets.map(({ secret }) => secret).join(' or ')}`,
      hint: `If the program only sends the secret, run \`${formatFix(fixOf(program, options))}\`. Otherwise run \`rollcall service connect\` on a terminal, and answer its questions.`,
    });
  const { fronts, check, answer = '' } = await askForChecks(server, (text) => context.io.stdin.ask(text));
  const front = flagsOf(fronts, all);
  if (check === undefined) return front && withHttps({ flags: front }, { checks: fronts });
  const { command, secret, isHealthOnly } = check;
  const mayHaveSecondary = front === undefined && !isHealthOnly && !isComposeUnit(program.unit ?? '');
  const flags: Flags = {
    ...(all.length > 1 && { secret: [...new Set([secret, ...all])] }),
    ...front,
    check: command,
    ...(mayHaveSecondary && (await askForSecondary(context, server.name, ports))),
  };
  const proposal = { flags, triedCheck: { isHealthOnly } };
  const hasOneToken = mayHaveSecondary && flags.secondary === undefined;
  return hasOneToken ? withHttps(proposal, readHttpsExample(answer, check, ports)) : proposal;
}

interface Findings {
  readonly held: readonly HeldSecret[];
  readonly secrets: readonly Secret[];
  readonly ports: readonly ServerPort[];
  readonly udpPorts: readonly number[];
  /** The program may get a check, but no new front. */
  readonly isOnlyCheck?: boolean;
}

/** Returns the description of the program that the search and the questions in `choose-front.ts` work with. */
export function describeServer(
  context: Context,
  program: Target,
  { held, secrets, ports, udpPorts, isOnlyCheck = false }: Findings,
): Server {
  const web = ports.filter(({ protocol }) => protocol !== 'other');
  // A user unit can have no front, so each request to it becomes a check.
  const mayHaveFront = ({ protocol }: ServerPort): boolean =>
    protocol === 'http' && !isOnlyCheck && !isUserUnit(unitIdOf(program.unit ?? ''));
  const originAt = (wanted?: number): string =>
    originOf(ports.find(({ port }) => port === wanted) ?? web[0] ?? (ports[0] as ServerPort));
  return {
    name: printable(nameOfTarget(program)),
    secrets,
    lacksHttp: web.length === 0,
    ports: ports.filter(mayHaveFront),
    otherPorts: [
      ...ports.filter((port) => !mayHaveFront(port)),
      ...udpPorts.filter((port) => ports.every((one) => one.port !== port)).map((port) => ({ port })),
    ],
    originOf: isComposeUnit(program.unit ?? '') || ports.length === 0 ? undefined : originAt,
    async tryCommand(command, name) {
      const check = { command, ...(await runnerOf(context, program.unit, program.paths)) };
      try {
        return await tryCheck(context, check, held.find(({ secret }) => secret === name) as HeldSecret);
      } catch (error) {
        if (!isRollcallError(error, 'check_unusable')) throw error;
        return `The check failed with the current value of the secret: ${String(error.details['cause'])}.`;
      }
    },
  };
}

/**
 * Returns the secret as a candidate to test, or an empty list if a front cannot help with it: a login with several
 * fields, or a key that may encrypt or that has a list.
 */
function toCheckable({ secret, versions, assignment }: HeldSecret, copies: Copies): Secret[] {
  const token = versions.find(({ version }) => version === assignment.send)?.token;
  const { isKey = false, list, mayEncrypt } = assignment;
  if (!token) return [];
  const hasSeveralFields = secretOf(token) !== token;
  const isUnsupportedKey = isKey && (list !== undefined || mayEncrypt);
  if (hasSeveralFields || isUnsupportedKey) return [];
  const users = copies.flatMap((copy) => (copy.secret === secret && userOfHash(copy.name)) || []);
  return [{ secret, token, wrong: withWrongSecret(token), isKey, users: [...new Set(users)] }];
}

/** Extracts the user name from the name of a setting that contains a hash, as in an htpasswd file. */
function userOfHash(place: string): string | undefined {
  return namesHash(place) ? /([\w@-]+) \S+$/.exec(place)?.[1] : undefined;
}
