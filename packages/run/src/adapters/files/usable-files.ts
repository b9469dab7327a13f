/** Reads token files as the user of `rollcall run`, without the agent. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { RollcallError } from '@rollcall/core/errors';
import type { SharedFile } from '@rollcall/core/internal/managed-files';
import { limits } from '@rollcall/core/limits';
import { tokensOfMount } from '../../credentials/mounted-tokens.ts';
import { EARLIER_SUFFIX, RUN_FILE_SUFFIX, type RunFile, type RunSecret, type Tokens } from '../../plan.ts';

export interface UsableRunFile extends RunFile {
  readonly name: string;
  /** The token file. */
  readonly path: string;
  readonly isWithdrawn: boolean;
}

/** Leaves out the files of other users, who could otherwise choose the environment of this user's program. */
export function listRunFiles(directory: string): readonly UsableRunFile[] {
  const entries = attempt(() => readdirSync(directory)) ?? [];
  const read = (name: string): UsableRunFile | undefined => {
    const path = `${directory}/${name}`;
    const trusted = [process.geteuid?.(), statSync(directory).uid];
    if (
      ![path, path + RUN_FILE_SUFFIX]
        .map((one) => statSync(one))
        .every(({ uid, mode }) => trusted.includes(uid) && (mode & 0o400) !== 0)
    )
      return undefined;
    const file = JSON.parse(readFileSync(path + RUN_FILE_SUFFIX, 'utf8')) as RunFile;
    const tokens = readTokens({ path, secret: file.secret });
    return tokens && { ...file, name, path, isWithdrawn: tokens.send === undefined };
  };
  return entries
    .filter((entry) => entry.endsWith(RUN_FILE_SUFFIX))
    .flatMap((entry) => attempt(() => read(entry.slice(0, -RUN_FILE_SUFFIX.length))) ?? []);
}

/** `undefined` if the file is unreadable. A file that now has another secret counts as withdrawn. */
export function readTokens({
  path,
  secret,
  acceptPath,
}: Pick<RunSecret, 'path' | 'secret' | 'acceptPath'>): Tokens | undefined {
  if (acceptPath !== undefined) return attempt(() => readMount(path, acceptPath));
  const read = (): Tokens => JSON.parse(readFileSync(`${path}/tokens.json`, 'utf8')) as Tokens;
  // The agent may remove the previous directory just after the link was followed.
  const tokens = attempt(read) ?? attempt(read);
  if (!Array.isArray(tokens?.accept) || !Array.isArray(tokens.disabled)) return undefined;
  return tokens.secret === secret ? tokens : { accept: [], disabled: [] };
}

/** The managed files of the secret. An agent of 0.5.0 names none. */
export function readSharedFiles({ path }: RunSecret): readonly SharedFile[] {
  return (
    attempt(() => (JSON.parse(readFileSync(path + EARLIER_SUFFIX, 'utf8')) as { files?: SharedFile[] }).files) ?? []
  );
}

export function attempt<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}

const listed = new Map<string, Tokens | undefined>();

/** Reads the files of a mounted Secret. Throws if a file exists and cannot be read. */
function readMount(sendPath: string, acceptPath: string): Tokens | undefined {
  const files = { send: readIfPresent(sendPath), accept: readIfPresent(acceptPath) };
  const tokens = tokensOfMount(files, listed.get(acceptPath));
  if (files.accept !== undefined) listed.set(acceptPath, tokens);
  return tokens;
}

export function readIfPresent(file: string): string | undefined {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  const text = found.isFile() && found.size <= limits.tokenFileMaxBytes ? readFileSync(file, 'utf8') : undefined;
  if (text === undefined || text.includes('\0')) throw new RollcallError('run_mount_unusable', { file });
  return text;
}
