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

/** Reads the texts of files as dotenv libraries do. */
export function readDotenv(texts: readonly string[]): Variables {
  return Object.fromEntries(texts.flatMap((text) => Object.entries(parseEnv(text.trimStart()))));
}
