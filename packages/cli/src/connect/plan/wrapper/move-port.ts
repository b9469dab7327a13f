/** Finds the address that a program listens at in its arguments or variables, and replaces it. */
import { RollcallError } from '@rollcall/core/errors';
import { usageError } from '../../../usage-error.ts';

export interface Move {
  readonly from: { readonly host?: string | undefined; readonly port: number };
  /** The port may be `{port}`. */
  readonly to: { readonly host: string; readonly port: string };
  /** The user has named the new address, and may have moved the program already. */
  readonly isOptional: boolean;
}

export interface Invocation {
  readonly args: readonly string[];
  /** As NAME=VALUE. */
  readonly variables: readonly string[];
}

const ANY_HOST = ['', '*', '0', '0.0.0.0', '::', '[::]'];
const LOOPBACK = /^(?:localhost|127\.[\d.]+|\[?::1\]?)$/;
/** The names of flags and variables that tell others where to call. */
const FOR_CALLERS = /^[\w.-]*(?:advertise|public|external|peer|upstream)/i;

export function movePort(invocation: Invocation, { from, to, isOptional }: Move): Invocation {
  const address = new RegExp(
    `(?<=^|[\\s=]|://|^-[a-z])(?:((?!-)[\\w.*-]*|\\[[\\da-f:]+\\]):)?${from.port}(?=/?(?:$|\\s))`,
    'gi',
  );
  const ownHosts = [...ANY_HOST, from.host, `[${from.host}]`];
  const found = findFirst(invocation, address, ([, host = '']) => ownHosts.includes(host) || LOOPBACK.test(host));
  const [place] = found;
  if (place === undefined || found.length > 1) {
    if (isOptional) return invocation;
    const reason = `its arguments and variables ${place ? 'contain more than one' : 'do not contain the'} address ${from.host ?? ''}:${from.port}`;
    throw new RollcallError('unit_port_unclear', { reason });
  }
  const [, host] = place.match;
  if (host !== undefined) {
    assertNotWidened(from, [host]);
    return replace(invocation, place, `${to.host.includes(':') ? `[${to.host}]` : to.host}:${to.port}`);
  }
  const moved = replace(invocation, place, to.port);
  const [apart, ...more] = findFirst(moved, /(?<=^|[\s=])[\da-f.:]{2,}(?=$|\s)/g, ([text]) => ownHosts.includes(text));
  return apart === undefined || more.length > 0 ? moved : replace(moved, apart, to.host);
}

/** `hosts` are where the program listens now. */
export function assertNotWidened({ host, port }: Move['from'], hosts: readonly string[]): void {
  const [own] = hosts;
  if (host !== undefined || own === undefined || hosts.some((one) => ANY_HOST.includes(one))) return;
  throw usageError(
    `the program listens only at ${own}, and :${port} would open it to every network`,
    `Write ${/^[^[]*:/.test(own) ? `[${own}]` : own}:${port}. To accept connections from every network, write 0.0.0.0:${port}.`,
  );
}

interface Place {
  readonly list: keyof Invocation;
  readonly at: number;
  readonly match: RegExpExecArray;
}

/** The places in the arguments, or else those in the variables. */
function findFirst(invocation: Invocation, pattern: RegExp, fits: (match: RegExpExecArray) => boolean): Place[] {
  const search = (list: keyof Invocation): Place[] =>
    invocation[list].flatMap((text, at, all) => {
      const flag = /^-[^=]*$/.exec(all[at - 1] ?? '')?.[0] ?? '';
      if (FOR_CALLERS.test(text.includes('=') ? text : flag)) return [];
      return [...text.matchAll(pattern)].filter(fits).map((match) => ({ list, at, match }));
    });
  const inArguments = search('args');
  return inArguments.length > 0 ? inArguments : search('variables');
}

function replace(invocation: Invocation, { list, at, match }: Place, text: string): Invocation {
  const changed = match.input.slice(0, match.index) + text + match.input.slice(match.index + match[0].length);
  return { ...invocation, [list]: invocation[list].with(at, changed) };
}
