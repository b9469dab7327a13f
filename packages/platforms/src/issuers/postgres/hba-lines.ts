/** The lines that an operator must add to pg_hba.conf, which SQL cannot change. */
import { GROUPS, RULES } from './hba.ts';
import { findClosedLines, type HbaRule, METHODS, networkOf } from './hba-rules.ts';
import { type Query, quoteName } from './sql.ts';
import type { Survey } from './survey.ts';

export interface HbaLine {
  /** Absent: at the top. */
  readonly above?: number;
  readonly text: string;
}

const STORED_AS_MD5 = `select from pg_authid where rolname = any($1) and rolpassword like 'md5%'`;

export async function lineForThisHost(
  query: Query,
  { address, isSuperuser }: Survey,
  database: string,
  users: readonly string[],
  onSocket: 'samehost' | 'samenet',
): Promise<HbaLine> {
  // The method md5 also takes SCRAM, but not the other way around.
  const method = isSuperuser && (await query(STORED_AS_MD5, [users])).length > 0 ? 'md5' : 'scram-sha-256';
  const network = address === null ? onSocket : `${address}/${address.includes(':') ? 128 : 32}`;
  return { text: `host ${listOf([database])} ${listOf(users)} ${network} ${method}` };
}

/** Repeats each line that admits only the first login, for the others. The last line comes first, so that the numbers stay right. */
export async function linesForLogins(
  query: Query,
  database: string,
  { owner, logins: [first = '', ...others] }: { readonly owner: string; readonly logins: readonly string[] },
): Promise<HbaLine[]> {
  const rules = await query<HbaRule>(RULES);
  const groups = (await query<{ name: string }>(GROUPS, [[owner]])).map(({ name }) => name);
  const roleOf = (name: string) => ({ name, groups: [name, ...groups] });
  const closed = new Set(others.flatMap((name) => findClosedLines(rules, roleOf(first), roleOf(name), database)));
  return rules
    .filter((rule) => closed.has(rule) && METHODS.has(rule.method))
    .toReversed()
    .map((rule) => {
      const databases = listOf(rule.databases.map((name) => (name === 'sameuser' ? first : name)));
      const network = rule.netmask === null ? rule.address : networkOf(rule);
      const words = [rule.type, databases, listOf(others), network, rule.method, ...(rule.options ?? [])];
      return { above: rule.line, text: words.filter(Boolean).join(' ') };
    });
}

export function stepOf({ settings }: Survey, { above, text }: HbaLine): string {
  const place = above === undefined ? 'at the top' : `above line ${above}`;
  return `Add this line ${place} of ${settings['hba_file'] ?? 'pg_hba.conf'}, and reload the server:\n${text}`;
}

function listOf(names: readonly string[]): string {
  return names.map((name) => (/^[\w.-]+$/.test(name) ? name : quoteName(name))).join(',');
}
