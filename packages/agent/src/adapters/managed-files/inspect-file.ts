/** Tells `rollcall service connect` what the agent would do with a file. It changes nothing. */
import { spawnSync } from 'node:child_process';
import { lstatSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { isDrop } from '@rollcall/core/seal';
import { loadBcrypt } from '@rollcall/run/internal/templates';
import { readTokens } from '../../listener/acceptance.ts';
import { approvePlaces, type Choices, type Proposal } from '../../managed-files/approve-places.ts';
import type { FileAssignment } from '../../managed-files/secondary.ts';
import { assertRotatable } from '../../managed-files/trial-contents.ts';
import { loadState } from '../../state/load.ts';
import { resolveDirectory, systemFiles } from '../system/system-files.ts';
import { withFile } from './with-file.ts';

export interface HeldSecret {
  readonly secret: string;
  /** Accepted and disabled ones. */
  readonly versions: readonly { readonly version: number; readonly token: string }[];
  readonly assignment: FileAssignment;
}

export async function readHeldSecrets(stateDir: string): Promise<HeldSecret[]> {
  const place = { files: systemFiles, directory: await resolveDirectory(stateDir), uid: process.getuid?.() ?? 0 };
  return [...((await loadState(place))?.state.assignments.values() ?? [])]
    .filter((assignment) => assignment.secret !== 'master' && !isDrop(assignment))
    .map((assignment) => {
      const tokens = readTokens(assignment, [...assignment.accept, ...(assignment.refuse ?? [])]);
      const versions = tokens.map(([token, { version }]) => ({ version, token }));
      return { secret: assignment.secret, versions, assignment };
    });
}

/** Throws what the agent would report now or in the next rotation, except that a file may have no copy. */
export async function inspectFile(path: string, { assignment }: HeldSecret, choices: Choices): Promise<Proposal> {
  await loadBcrypt();
  return withFile(path, async ({ content }) => {
    const proposal = approvePlaces(path, content, assignment, choices);
    assertRotatable(path, content, assignment, proposal);
    return proposal;
  });
}

/** `unknown`: the file is in a repository, and git is missing or fails. */
export function askGit(path: string, folder: string = dirname(path)): 'tracked' | 'untracked' | 'unknown' {
  const repository = lstatSync(`${folder}/.git`, { throwIfNoEntry: false });
  if (repository === undefined) return folder === '/' ? 'untracked' : askGit(path, dirname(folder));
  // The settings of a repository can name commands, so git runs as its owner.
  const owner = process.getuid?.() === 0 && { uid: repository.uid, gid: repository.uid === 0 ? 0 : 65_534 };
  const args = ['-c', 'core.fsmonitor=', '--literal-pathspecs', 'ls-files', '--error-unmatch', '--', basename(path)];
  const options = { cwd: dirname(path), env: { PATH: process.env['PATH'] }, timeout: 10_000, ...owner };
  const { status } = spawnSync('git', args, options);
  return status === 0 ? 'tracked' : status === 1 ? 'untracked' : 'unknown';
}
