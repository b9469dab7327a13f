/** Before 0.5, agents reported no programs, and a turn to restart belonged to a token file. */
import { DEFAULT_BUDGET } from '@rollcall/core/internal/run';
import type { TokenFileReport } from '@rollcall/protocol';
import type { ProgramRecord } from '../secrets/evidence/token-file-report.ts';

/** A token file has a program from the first time that it waits for a turn. `undefined` until then. */
export function inferPrograms(
  { name, state, problem, revision }: TokenFileReport,
  before: readonly ProgramRecord[] | undefined,
  hasTurn: boolean,
): readonly ProgramRecord[] | undefined {
  const isWaiting = problem === 'token_file_restart_waiting';
  if (!(before === undefined ? isWaiting || hasTurn : before[0]?.isInferred)) return undefined;
  const isUp = isWaiting || state !== 'unreloaded';
  return [
    {
      id: name,
      service: name,
      state: isUp ? 'up' : problem === undefined ? 'restarting' : 'failed',
      isBehind: state !== 'reloaded',
      handover: 'closes',
      budget: DEFAULT_BUDGET,
      revision: state === 'reloaded' || state === 'unreloaded' ? revision : null,
      isInferred: true,
    },
  ];
}
