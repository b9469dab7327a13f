/**
 * Splits an ADO.NET connection string into the variables of a login. Hubs and agents then need not know that syntax: a
 * managed file gets the new user and password in their places.
 */
import type { EnvVariable } from '@rollcall/core/keys';

const PAIR = /\s*([A-Za-z][A-Za-z ]*?)\s*=\s*(?:"((?:[^"]|"")*)"|'((?:[^']|'')*)'|([^;"'][^;]*|))\s*(?:;+|$)/gy;

/** By the ending of the variable. The password comes first, because a fleet file names the secret first. */
const KEYWORDS: Readonly<Record<string, RegExp>> = {
  PASSWORD: /^(?:password|pwd)$/,
  USER: /^(?:user|username|userid|uid)$/,
  HOST: /^(?:host|server|datasource|address|addr)$/,
  PORT: /^port$/,
  DBNAME: /^(?:database|db|initialcatalog)$/,
  SSLMODE: /^sslmode$/,
};

/** Returns the variables `NAME_PASSWORD`, `NAME_USER` and so on, or none if the value is no such login. */
export function splitConnectionString(name: string, { line, value }: EnvVariable): [string, EnvVariable][] {
  const pairs = [...(value ?? '').matchAll(PAIR)];
  if (pairs.map(([whole]) => whole).join('') !== value) return [];
  const parts = new Map<string, string>();
  for (const [ending, form] of Object.entries(KEYWORDS)) {
    // The last of two equal keywords counts.
    const [, , double, single, bare] =
      pairs.findLast(([, keyword = '']) => form.test(keyword.replaceAll(' ', '').toLowerCase())) ?? [];
    const text = double?.replaceAll('""', '"') ?? single?.replaceAll("''", "'") ?? bare?.trim();
    if (text) parts.set(ending, text);
  }
  if (!parts.has('PASSWORD') || !parts.has('USER')) return [];
  // SQL Server has its port after a comma.
  const [, host, port] = /^(?:tcp:)?([^,]+),(\d+)$/.exec(parts.get('HOST') ?? '') ?? [];
  if (host !== undefined && port !== undefined) parts.set('HOST', host).set('PORT', port);
  const mode = parts.get('SSLMODE');
  if (mode !== undefined) parts.set('SSLMODE', mode.toLowerCase().replace(/^verify-?/, 'verify-'));
  return [...parts].map(([ending, text]) => [`${name}_${ending}`, { line, value: text }]);
}
