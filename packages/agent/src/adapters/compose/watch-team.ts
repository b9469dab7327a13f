/** Finds the team's commands of Compose among the processes of this host. */
import { realpathSync } from 'node:fs';
import { REPLACING_PREFIX } from '../../compose/compose-commands.ts';
import { type Intent, intentOf, type Subject } from '../../compose/team-commands.ts';
import { ageOfProcess, listProcesses, processName, readProcess, workingDirectory } from '../system/read-proc.ts';

export function findTeamCommand(subject: Subject, pids: readonly number[] = listProcesses()): Intent | undefined {
  const intents = pids
    .filter((pid) => processName(pid) === 'docker-compose')
    .map(readProcess)
    .filter(({ unit }) => !unit?.startsWith(REPLACING_PREFIX))
    .flatMap(({ pid, args }) => {
      const process = { args, directory: workingDirectory(pid) ?? '/proc', ageMs: ageOfProcess(pid) };
      return intentOf(process, subject) ?? intentOf(process, withoutLinks(subject)) ?? [];
    });
  return (['stops', 'attaches'] as const).find((one) => intents.includes(one)) ?? intents[0];
}

/** The labels have the path that the shell had, and the kernel has the real one. */
function withoutLinks(subject: Subject): Subject {
  try {
    const composeFiles = subject.composeFiles.map((path) => realpathSync(path));
    return { ...subject, directory: realpathSync(subject.directory), composeFiles };
  } catch {
    return subject;
  }
}
