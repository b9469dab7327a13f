/** A shaped version as programs get it. */
import { type Shaped, shapedOf, variableFor } from './shaped.ts';

/** What `send` has: the JSON, the lines of several variables, or a single value. Other values stay as they are. */
export function sentTextOf(value: string): string {
  const shaped = shapedOf(value);
  if (shaped === undefined) return value;
  if (shaped.shape === 'json') return shaped.json;
  if (isSingle(shaped)) return shaped.members[shaped.secret] ?? '';
  return ownVariablesOf(shaped)
    .map(([name, text]) => `${name}=${quoteForShell(text)}`)
    .join('\n');
}

export function isSingle({ shape, members }: Shaped): boolean {
  return shape !== 'json' && Object.keys(members).length === 1;
}

export function ownVariablesOf({ shape, members }: Shaped): [string, string][] {
  const { AccessKeyId: id, SecretAccessKey: key, SessionToken: session } = members;
  // AWS's libraries read other names than its API answers with.
  if (shape === 'json' && id !== undefined && key !== undefined)
    return Object.entries({
      AWS_ACCESS_KEY_ID: id,
      AWS_SECRET_ACCESS_KEY: key,
      ...(session !== undefined && { AWS_SESSION_TOKEN: session }),
    });
  return Object.entries(members).map(([name, text]) => [variableFor(shape, name), text]);
}

/** Shells and systemd handle double quotes the same way. Docker does not strip them, so quote only if necessary. */
export function quoteForShell(token: string): string {
  return /^[A-Za-z0-9_@%+=:,./-]+$/.test(token) ? token : `"${token.replaceAll(/["$`\\]/g, '\\$&')}"`;
}
