/** Decides whether a program needs a front, by asking its own ports, and else the operator. */
import { RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { secretOf, withWrongSecret } from '@rollcall/core/issuers';
import { printable } from '@rollcall/core/wording';
import type { AgentChoice } from '../services/local-agent.ts';
import type { HeldSecret } from '../services/managed-files.ts';
import { readProperties } from '../services/unit-properties.ts';
import type { Context } from '../verb.ts';
import { type Candidate, findCheck, type Get, USUAL_PATHS } from './find-check.ts';
import { type Flags, fixOf, nameOfTarget, type Target } from './target.ts';

interface Port {
  /** As `--listen` takes it. */
  readonly listen: string;
  readonly port: number;
  readonly get: Get;
}

const LOOPBACK_OF: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/**
 * `held` are the program's secrets. Resolves to `undefined` if it needs no front, and throws `unit_check_unclear` if only a person can tell.
 * The front passes on each request without the token, so it refuses nothing that the server accepts.
 */
export async function proposeFront(
  context: Context,
  program: Target,
  held: readonly HeldSecret[],
  options: AgentChoice & { readonly mayAsk: boolean },
): Promise<Flags | undefined> {
  const candidates = held.flatMap(toCandidate);
  const ports = candidates.length > 0 ? await listHttpPorts(context, program) : [];
  if (ports.length === 0) return undefined;
  const search = async (paths: readonly string[]): Promise<Flags | undefined> => {
    const checks = await Promise.all(ports.map(({ get }) => findCheck(get, paths, candidates)));
    const check = checks.find(Boolean);
    if (check === undefined) return undefined;
    const same = ports.flatMap(({ listen }, at) =>
      checks[at]?.secret === check.secret ? { listen, ...checks[at] } : [],
    );
    return {
      ...(held.length > 1 && { secret: [...new Set([check.secret, ...held.map(({ secret }) => secret)])] }),
      listen: same.map(({ listen }) => listen),
      header: [...new Set(same.flatMap(({ headers }) => headers))],
      sharePort: true,
      readyPath: same.map(({ path }) => path),
    };
  };
  const found = await search(USUAL_PATHS);
  if (found !== undefined) return found;

  const names = candidates.map(({ secret }) => secret).join(' or ');
  if (!options.mayAsk)
    throw new RollcallError('unit_check_unclear', {
      cause: `Rollcall has found no path at which it checks ${names}`,
      hint: `If it only sends that, run \`${formatFix(fixOf(program, options))}\`. Otherwise run \`rollcall service connect\` on a terminal, and answer one question.`,
    });
  const question = `Does ${nameOfTarget(program)} check ${names} in requests to port ${ports.map(({ port }) => port).join(' or ')}?`;
  const answer = (
    await context.io.stdin.ask(
      `${printable(question)}\nIf so, type a path that needs it and only reads. If not, press Enter: `,
    )
  ).trim();
  if (/^(?:|no?)$/i.test(answer)) return undefined;
  const path = /^(?:https?:\/\/[^/]+)?(\/[!-~]*)$/.exec(answer)?.[1];
  const asked = path === undefined ? undefined : await search([path]);
  if (asked !== undefined) return asked;
  throw new RollcallError('unit_check_unclear', {
    cause: path
      ? `a GET of that path does not show that it takes ${names} in a usual header`
      : 'a path begins with a slash',
  });
}

/** Nobody sends a key or a login to an HTTP server of the fleet as it is. */
function toCandidate({ secret, versions, assignment }: HeldSecret): Candidate[] {
  const token = versions.find(({ version }) => version === assignment.send)?.token;
  return token && !assignment.isKey && secretOf(token) === token
    ? [{ secret, token, wrong: withWrongSecret(token) }]
    : [];
}

/** Only those at which nothing but the program listens, because they get the token. */
async function listHttpPorts(context: Context, { unit }: Target): Promise<Port[]> {
  if (unit === undefined) return [];
  const { machine } = context.io;
  const { ControlGroup = '', ContainerPID, ContainerAddress } = await readProperties(context, unit);
  const { listAddresses } = await import('@rollcall/agent/internal/units');
  const own = await listAddresses(ControlGroup);
  const ports = new Set(own.map((address) => Number(address.slice(address.lastIndexOf(':') + 1))));
  const found: Port[] = [];
  for (const port of [...ports].sort((a, b) => a - b)) {
    const listeners = await machine.inspectPort(ControlGroup, port, ContainerPID);
    const addresses = listeners
      .filter(({ isOwn }) => isOwn)
      .map(({ address }) => address)
      .sort();
    const wide = addresses.find((address) => address in LOOPBACK_OF);
    const [address = ''] = wide ? [wide] : addresses;
    const host = isComposeUnit(unit) ? wide && ContainerAddress : (LOOPBACK_OF[address] ?? address);
    if (!host || listeners.some((one) => !one.isOwn && (wide !== undefined || one.address === address))) continue;
    const ask = (path: string, headers = {}) => machine.askPort({ host, port, path, headers });
    // A server that is silent may only be slow.
    if (!['http', 'silent'].includes((await ask('/')).kind)) continue;
    const get: Get = (path, headers) =>
      ask(path, headers).then((one) => (one.kind === 'http' ? one.status : undefined));
    found.push({ port, get, listen: `${wide ? '' : address.includes(':') ? `[${address}]` : address}:${port}` });
  }
  return found;
}
