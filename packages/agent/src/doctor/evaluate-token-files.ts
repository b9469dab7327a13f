/** Findings of `rollcall doctor` about token files, from the running agent's status or else from the file system. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { type Finding, isStoreUri, shellWord } from '@rollcall/protocol';
import { parentOf } from '../token-files/token-file-names.ts';
import type { GivenTokenFile, ObservedAgent } from './observed-agent.ts';

export function evaluateTokenFiles({ directory, running, tokenFiles = [], platforms = [] }: ObservedAgent): Finding[] {
  return tokenFiles.flatMap((tokenFile) => {
    const status = running?.tokenFiles?.find(({ name }) => name === tokenFile.name);
    const problem = status?.problem ?? problemOf(tokenFile, status !== undefined);
    // The check of the store reports the same problem with its cause.
    if (platforms.some(({ platform, code }) => platform === tokenFile.path && code === problem)) return [];
    const frontOf = running?.services?.find(({ name }) => name === tokenFile.name)?.frontOf;
    const isOfUnit = problem !== null && !/^(?:managed|token)_file_/.test(problem);
    const unit = isOfUnit ? (frontOf ?? status?.units?.join(', ')) : undefined;
    return problem === null ? [] : [{ ...findingOf(problem, tokenFile, directory), ...(unit && { unit }) }];
  });
}

/** Finds problems that the agent has not reported. It checks parent directories only when it writes. */
function problemOf({ path, kind, hasParent, unsafe }: GivenTokenFile, isRunning: boolean): ErrorCode | null {
  if (isStoreUri(path)) return null;
  if (unsafe !== null) return 'token_file_parent_unsafe';
  if (isRunning) return null;
  if (!hasParent) return 'token_file_parent_missing';
  return kind === 'foreign' ? 'token_file_in_the_way' : null;
}

function findingOf(problem: string, { name, path, unsafe, inPlace }: GivenTokenFile, directory: string): Finding {
  const text = Object.hasOwn(errorTable, problem) ? errorTable[problem as ErrorCode].text : problem;
  const isUnsafe = problem === 'token_file_parent_unsafe' && unsafe !== null;
  const remedy = isUnsafe ? unsafe.fix : remedies[problem]?.(path);
  return {
    code: problem,
    about: path,
    text: inPlace ? text : `${text} (token file ${name}${isUnsafe ? `, because of ${unsafe.directory}` : ''})`,
    remedy: remedy ?? `rollcall agent status --state ${shellWord(directory)}`,
  };
}

/** The first command to try for each problem. `rollcall agent status` shows the full hint. */
const remedies: Readonly<Record<string, (path: string) => string>> = {
  token_file_in_the_way: (path) => `mv ${shellWord(path)} ${shellWord(`${path}.before`)}`,
  token_file_drifted: (path) =>
    `ls -la ${shellWord(`${path}/`)}; rm ${shellWord(path)}  # the agent recreates it within seconds`,
  token_file_parent_missing: (path) => `mkdir -p ${shellWord(parentOf(path))}`,
  token_file_disk_full: (path) => `df ${shellWord(parentOf(path))}`,
};
