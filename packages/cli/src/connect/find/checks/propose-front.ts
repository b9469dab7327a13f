/** Proposes the flags of a front for a program on this host. */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { namesHash } from '@rollcall/core/internal/managed-files';
import { secretOf, withWrongSecret } from '@rollcall/core/issuers';
import { printable } from '@rollcall/core/wording';
import type { AgentChoice } from '../../../services/local-agent.ts';
import type { Context } from '../../../verb.ts';
import type { ManagedFilePlan } from '../../plan/managed-file.ts';
import { type Flags, fixOf, nameOfTarget, type Target } from '../target.ts';
import { askForChecks, flagsOf, type Secret, searchChecks } from './choose-front.ts';
import { listHttpPorts } from './http-ports.ts';

type Copies = ManagedFilePlan['copies'];

/**
 * `held` are the program's secrets, and `copies` their places in its files.
 * Resolves to `undefined` if it needs no front, and throws `unit_check_unclear` if only a person can tell.
 */
export async function proposeFront(
  context: Context,
  program: Target,
  { held, copies }: { readonly held: readonly HeldSecret[]; readonly copies: Copies },
  options: AgentChoice & { readonly mayAsk: boolean },
): Promise<Flags | undefined> {
  const secrets = held.flatMap((one) => toCheckable(one, copies));
  const ports = secrets.length > 0 ? await listHttpPorts(context, program) : [];
  if (ports.length === 0) return undefined;
  const server = { name: printable(nameOfTarget(program)), ports, secrets };
  const all = held.map(({ secret }) => secret);
  const found = await searchChecks(server);
  if (found.length > 0) return flagsOf(found, all);
  if (options.mayAsk) return flagsOf(await askForChecks(server, (text) => context.io.stdin.ask(text)), all);
  throw new RollcallError('unit_check_unclear', {
    cause: `Rollcall has found no path at which it checks ${secrets.map(({ secret }) => secret).join(' or ')}`,
    hint: `If it only sends that, run \`${formatFix(fixOf(program, options))}\`. Otherwise run \`rollcall service connect\` on a terminal, and answer one question.`,
  });
}

/** No front helps with a login, or with a key that encrypts or has a list. */
function toCheckable({ secret, versions, assignment }: HeldSecret, copies: Copies): Secret[] {
  const token = versions.find(({ version }) => version === assignment.send)?.token;
  const { isKey = false, list, mayEncrypt } = assignment;
  if (!token || secretOf(token) !== token || (isKey && (list !== undefined || mayEncrypt))) return [];
  const users = copies.flatMap((copy) => (copy.secret === secret && userOfHash(copy.name)) || []);
  return [{ secret, token, wrong: withWrongSecret(token), isKey, users: [...new Set(users)] }];
}

/** A hash stands beside the name of its user, as in an htpasswd file. */
function userOfHash(place: string): string | undefined {
  return namesHash(place) ? /([\w@-]+) \S+$/.exec(place)?.[1] : undefined;
}
