/** What the parts of the MySQL issuer need from a connection. */
import type { Login } from '@rollcall/core/internal/credentials';
import { describeError } from '../../error-text.ts';
import type { OwnRefusal } from '../../own-refusals.ts';

export interface Session {
  readonly isMariadb: boolean;
  /** The account that the server has chosen for this login, quoted. */
  readonly account: string;
  query<Row>(text: string): Promise<Row[]>;
}

export interface OwnLogin {
  readonly id: number;
  readonly user: string;
  /** As the server sees it. */
  readonly address: string;
}

export interface Server {
  /** A replica that no program uses. Nothing waits for it, but its sessions end after a leak. */
  readonly isIgnored?: boolean;
  /** It is a Compose service, which any `docker compose up` may create again. */
  readonly isContainer?: boolean;
  /** `the server`, or `the replica HOST:PORT`. */
  readonly name: string;
  /** The issuer's logins since the last reading of the counters, which empties this list. */
  readonly ownLogins: OwnLogin[];
  /** Tests of disabled passwords that a proxy may have passed on to this server. */
  readonly ownRefusals: OwnRefusal[];
  /** By default as the issuer's user. */
  connect<T>(act: (session: Session) => Promise<T>, login?: Login): Promise<T>;
}

export interface Servers {
  readonly primary: Server;
  readonly replicas: readonly Server[];
}

export function quoteName(name: string): string {
  return `\`${name.replaceAll('`', '``')}\``;
}

export function quoteAccount({ user, host }: { readonly user: string; readonly host: string }): string {
  return `${quoteName(user)}@${quoteName(host)}`;
}

/** Each session turns NO_BACKSLASH_ESCAPES off. */
export function quoteText(text: string): string {
  return `'${text.replaceAll(/['\\]/g, '$&$&')}'`;
}

export function quoteList(texts: readonly string[]): string {
  return `(${texts.map(quoteText).join()})`;
}

export async function runAll({ query }: Session, statements: readonly string[]): Promise<void> {
  for (const statement of statements) await query(statement);
}

/** Returns why a login fails. It also fills the cache of caching_sha2_password, on which some clients without TLS depend. */
export function logIn(server: Server, login: Login): Promise<string | undefined> {
  return server.connect(async () => undefined, login).catch(describeError);
}

export function errnoOf(error: unknown): number | undefined {
  return (error as { errno?: number }).errno;
}

/** A name that the server does not know is missing from the result. */
export async function show(
  { query }: Session,
  what: 'variables' | 'status',
  names: readonly string[],
): Promise<Map<string, string>> {
  const rows = await query<object>(`show global ${what} where variable_name in ${quoteList(names)}`);
  return new Map(rows.map((row) => Object.values(row) as [string, string]));
}

/** As many whole statements as fit into a report. */
export function fitting(statements: readonly string[]): string {
  return statements.reduce((text, next) => (text.length + next.length < 240 ? `${text}; ${next}` : text));
}
