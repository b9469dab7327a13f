/** The connection to PostgreSQL, and the text of statements that take no parameters. */
import { createHmac, hash, pbkdf2Sync } from 'node:crypto';
import type { PostgresLogin } from '@rollcall/core/issuers';

export type Query = <Row>(text: string, values?: readonly unknown[]) => Promise<Row[]>;

export interface Target {
  readonly application: string;
  /** By default, the issuer's own user. */
  readonly login?: PostgresLogin;
  /** Uses the address in `login`, which may be that of a pooler, instead of the server's. */
  readonly asCaller?: boolean;
  /** The issuer's own session begins with the setting `role`, as that of a second login does. */
  readonly setsRole?: boolean;
}

/** Runs `act` on a new connection, and closes it. Errors of the server have `code` and `routine`. */
export type Connect = <T>(target: Target, act: (query: Query) => Promise<T>) => Promise<T>;

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Does not depend on `standard_conforming_strings`. */
export function quoteText(text: string): string {
  return `${text.includes('\\') ? 'E' : ''}'${text.replaceAll(/['\\]/g, '$&$&')}'`;
}

/** Whether the server has answered `insufficient_privilege`. */
export function isDenied(error: unknown): boolean {
  return (error as { code?: string }).code === '42501';
}

const ITERATIONS = 4_096;

/** SASLprep (RFC 4013), as clients apply it. They use a password with a prohibited or unassigned character as it is. */
function normalize(password: string): string {
  const mapped = password.replaceAll(/\p{Zs}/gu, ' ').replaceAll('\u00ad', '');
  return /[\p{C}\p{Emoji_Presentation}]/u.test(mapped) ? password : mapped.normalize('NFKC');
}

/** What the server stores (RFC 5803), so that no statement contains the password. */
export function scramVerifier(password: string, salt: Uint8Array): string {
  const salted = pbkdf2Sync(normalize(password), salt, ITERATIONS, 32, 'sha256');
  const keyOf = (name: string) => createHmac('sha256', salted).update(name).digest();
  const keys = `${hash('sha256', keyOf('Client Key'), 'base64')}:${keyOf('Server Key').toString('base64')}`;
  return `SCRAM-SHA-256$${ITERATIONS}:${Buffer.from(salt).toString('base64')}$${keys}`;
}
