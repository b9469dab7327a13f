/** Reads the files of a mounted Secret. */
import { readFileSync, statSync } from 'node:fs';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { tokensOfMount } from '../../credentials/mounted-tokens.ts';
import type { Tokens } from '../../plan.ts';

const listed = new Map<string, Tokens | undefined>();

/** Throws if a file exists and cannot be read. */
export function readMount(sendPath: string, acceptPath: string): Tokens | undefined {
  const files = { send: readIfPresent(sendPath), accept: readIfPresent(acceptPath) };
  const tokens = tokensOfMount(files, listed.get(acceptPath));
  if (files.accept !== undefined) listed.set(acceptPath, tokens);
  return tokens;
}

function readIfPresent(file: string): string | undefined {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  const text = found.isFile() && found.size <= limits.tokenFileMaxBytes ? readFileSync(file, 'utf8') : undefined;
  if (text === undefined || text.includes('\0')) throw new RollcallError('run_mount_unusable', { file });
  return text;
}
