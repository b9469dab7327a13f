/**
 * The interactive questions for importing an application's secrets from its file. `propose.ts` infers what it can from
 * the names and values. This module asks the operator for the rest: what a secret is used for, which database a login
 * belongs to, and which host is its "issuer" (the host whose agent creates the login's new passwords).
 */
import { systems } from '@rollcall/core/internal/credentials';
import { assertDeclaration, parseKeyList } from '@rollcall/core/internal/declaring';
import { limits } from '@rollcall/core/limits';
import { meaningOf } from '../output/declaration.ts';
import { askToChoose, askUntilValid } from '../questions/ask.ts';
import type { Context } from '../verb.ts';
import type { Decision } from './decide.ts';
import type { Entry } from './propose.ts';

/** Facts that make some questions unnecessary. */
export interface Known {
  /** The ids of all hosts. */
  readonly hosts: readonly string[];
  /** The host given with `--issuer`. */
  readonly issuer: string | undefined;
  /** The issuers chosen so far, by database server. `askDecision` adds to this map, so that it asks once per server. */
  readonly issuers: Map<string, string | undefined>;
}

const USES = [
  ['sent', 'programs send it, and my own servers check it'],
  ['vendor', 'programs send it, and a vendor’s or someone else’s server checks it'],
  ['signs', meaningOf('signs')],
  ['encrypts', meaningOf('encrypts')],
  ['fixed', meaningOf('fixed')],
  ['skip', 'do not import it'],
] as const;

const CHECKERS = [
  ['sent', 'my own server, which reads the password or its hash from a file'],
  ['login', 'another server; rotating the password then requires an issuer'],
  ['skip', 'do not import it'],
] as const;

const LISTS = [
  ['none', 'it accepts only one key'],
  ['comma', 'the same setting accepts several keys, separated by commas'],
  ['space', 'the same setting, separated by spaces'],
  ['json', 'the same setting, as a JSON list'],
] as const;

/**
 * Asks the open questions about one proposed secret, and returns the answers. Returns `undefined` if the operator skips
 * the secret.
 */
export async function askDecision(context: Context, entry: Entry, known: Known): Promise<Decision | undefined> {
  const { secret, isUseOpen, isDatabaseOpen, server } = entry;
  const [variable = ''] = secret.variables ?? [];
  if (isDatabaseOpen || server !== undefined) {
    const database = isDatabaseOpen ? await askDatabase(context, variable) : secret.database;
    if (database === 'skip') return undefined;
    if (database === 'other' || server === undefined) return { database };
    if (!known.issuers.has(server))
      known.issuers.set(server, findIssuer(server, known) ?? (await askIssuer(context, variable, known)));
    return { database, issuer: known.issuers.get(server) };
  }
  if (entry.asToken !== undefined) return askChecker(context, variable);
  const use = isUseOpen
    ? await askToChoose(
        context,
        `What is ${variable} for? If it encrypts data in addition to another use, choose 4.`,
        USES,
        'fixed',
      )
    : secret.use;
  if (use === 'skip') return undefined;
  if (use !== 'signs' && use !== 'encrypts') return use === undefined ? {} : { use };
  const lifetime = use === 'signs' ? await askLifetime(context) : undefined;
  return { use, lifetime, list: secret.list ?? entry.list ?? (await askList(context, variable)) };
}

/** Asks whether a login's password is checked by the operator's own server, in which case it rotates like a token. */
async function askChecker(context: Context, variable: string): Promise<Decision | undefined> {
  const checker = await askToChoose(context, `Who checks the password in ${variable}?`, CHECKERS, 'login');
  if (checker === 'skip') return undefined;
  return checker === 'sent' ? { use: 'sent', isToken: true } : {};
}

function askDatabase(context: Context, variable: string): Promise<NonNullable<Decision['database']> | 'skip'> {
  const choices = [...systems.map((one) => [one, ''] as const), ['skip', 'do not import it'] as const];
  return askToChoose(context, `Which database is the login in ${variable} for?`, choices, 'skip');
}

/**
 * Returns the issuer if there is no need to ask: the one from `--issuer`, the only host, or the host that has the
 * database server's name. `server` begins with the name by which the application reaches its database.
 */
function findIssuer(server: string, { hosts, issuer }: Known): string | undefined {
  return issuer ?? hosts.find((host) => hosts.length === 1 || server.startsWith(`${host} `));
}

async function askIssuer(context: Context, variable: string, { hosts }: Known): Promise<string | undefined> {
  if (hosts.length === 0) return undefined;
  const question = `Which host manages the login in ${variable}? Its agent creates the new passwords, so choose the database’s own host if you can.`;
  const listed = hosts.slice(0, limits.outputListRows).map((host) => [host, ''] as const);
  const more = hosts.length > listed.length ? ' You can also type the id of another host.' : '';
  const choices = [...listed, ['none', 'decide later; until then, the login is not rotated'] as const];
  const chosen = await askToChoose(context, question + more, choices, 'none', (text) =>
    hosts.find((host) => host === text),
  );
  return chosen === 'none' ? undefined : chosen;
}

function askLifetime(context: Context): Promise<string> {
  const question = 'How long must a signature stay valid, such as 14d? ';
  return askUntilValid(context, question, 'Type a number with its unit, such as 1h or 14d.', (lifetime) => {
    try {
      assertDeclaration({ use: 'signs', lifetime });
      return lifetime;
    } catch {
      return undefined;
    }
  });
}

/** Asks how the program accepts a second key. Returns `undefined` if it accepts only one. */
async function askList(context: Context, variable: string): Promise<string | undefined> {
  const question = `How does the program accept a second key in addition to ${variable}? If it uses a separate setting, type the name and list format of that setting, such as OLD_KEYS=comma.`;
  const list = await askToChoose<string>(context, question, LISTS, 'none', (text) => parseKeyList(text) && text);
  return list === 'none' ? undefined : list;
}
