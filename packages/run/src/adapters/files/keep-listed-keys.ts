/** Rollcall's variable hides both an inherited list and one that the program loads from a file such as `.env`. */
import { readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import type { Variables } from '../../credentials/inherited.ts';
import { findListedKeys } from '../../credentials/listed-keys.ts';
import type { RunSecret } from '../../plan.ts';
import { attempt, readTokens } from './usable-files.ts';

export function keepListedKeys<Secret extends RunSecret>(secret: Secret, inherited: Variables = process.env): Secret {
  const tokens = readTokens(secret);
  if (tokens?.list === undefined) return secret;
  const texts = secret.files?.map((path) => attempt(() => readFileSync(path, 'utf8')) ?? '') ?? [];
  return { ...secret, listed: findListedKeys(secret, tokens, { ...readDotenv(texts), ...inherited }) };
}

/** A line of code, or one that refers to another variable, would give a key that anyone can guess. */
const LITERAL = /^\s*(?:export )?\w+=(?:'.*|\[".*|"[^$`]*|[\w+/=:,.-]*\s*(?:#.*)?)$/;

/** Reads the literal assignments in these texts as dotenv libraries do. */
export function readDotenv(texts: readonly string[]): Variables {
  const lines = texts.flatMap((text) => text.split(/\r?\n/)).filter((line) => LITERAL.test(line));
  return Object.fromEntries(lines.flatMap((line) => Object.entries(parseEnv(line.trim()))));
}
