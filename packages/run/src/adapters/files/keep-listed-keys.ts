/** Rollcall's variable hides both an inherited list and one that the program loads from a file such as `.env`. */

import { readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { mayLoseKey, splitKeys } from '@rollcall/core/internal/uses';
import { chooseToken } from '../../credentials/choose-token.ts';
import { DEFAULT_VARIABLE } from '../../credentials/environment.ts';
import type { Variables } from '../../credentials/inherited.ts';
import { findListedKeys } from '../../credentials/listed-keys.ts';
import type { RunSecret } from '../../plan.ts';
import { attempt, readTokens } from './usable-files.ts';

export function keepListedKeys<Secret extends RunSecret>(secret: Secret, inherited: Variables = process.env): Secret {
  const tokens = readTokens(secret);
  if (tokens?.list === undefined) return secret;
  return { ...secret, listed: findListedKeys(secret, tokens, { ...readDotenv(readTexts(secret)), ...inherited }) };
}

/** The variables in which the program has an encryption key without Rollcall, and does not get it from `rollcall run`. */
export function listHiddenVariables(secret: RunSecret, inherited: Variables = process.env): string[] {
  const tokens = readTokens(secret);
  // An agent of 0.5.0 tells only of a list.
  const { list, mayEncrypt = list !== undefined } = tokens ?? {};
  if (mayLoseKey(mayEncrypt ? 'likely' : 'none', { by: 'connect' })) return [];
  const { variable: own = DEFAULT_VARIABLE } = secret;
  const variable = list?.variable ?? own;
  const key = list && variable === own ? splitKeys(list, inherited[own] ?? '')[0] : inherited[own];
  const given = chooseToken(tokens, secret.pinned);
  const isReplaced = key && key !== given?.token && key !== given?.other?.token;
  const isUnread = list && !(variable in inherited) && readTexts(secret).some((text) => hasUnreadList(text, variable));
  return [...(isReplaced ? [own] : []), ...(isUnread ? [variable] : [])];
}

/** Whether the text gives the variable keys that `readDotenv` leaves out. Code that reads the variable itself has none. */
export function hasUnreadList(text: string, variable: string): boolean {
  return [...text.matchAll(new RegExp(`^[^\\S\\n]*(?:export )?${variable}[ \\t]*=(.*)`, 'gm'))].some(
    ([line, value = '']) => !LITERAL.test(line) && !value.includes(variable) && !/^\W*(?:null|none)?\W*$/i.test(value),
  );
}

function readTexts({ files = [] }: RunSecret): string[] {
  return files.map((path) => attempt(() => readFileSync(path, 'utf8')) ?? '');
}

/** A line of code, or one that refers to another variable, would give a key that anyone can guess. */
const LITERAL = /^\s*(?:export )?\w+=(?:'.*|\[".*|"[^$`]*|[\w+/=:,.-]*\s*(?:#.*)?)$/;

/** Reads the literal assignments in these texts as dotenv libraries do. */
export function readDotenv(texts: readonly string[]): Variables {
  const lines = texts.flatMap((text) => text.split(/\r?\n/)).filter((line) => LITERAL.test(line));
  return Object.fromEntries(lines.flatMap((line) => Object.entries(parseEnv(line.trim()))));
}
