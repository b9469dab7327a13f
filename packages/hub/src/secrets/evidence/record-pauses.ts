/** Remembers which programs were paused during a rotation, because that rotation is not verified. */
import { isRunning, type Rotation, serviceId } from '@rollcall/core/rotation';
import { filterBySecret } from '../../database/by-secret.ts';
import type { Using } from '../../hub.ts';
import type { TokenFileReport } from './token-file-report.ts';

type Reported = Pick<TokenFileReport, 'secret' | 'name' | 'cause'> & { readonly problem?: string | null };

/**
 * Returns the field of a stored token file that records a pause during `rotation`, the newest of its secret.
 * `before` is from the host's previous report.
 */
export function recordPause(
  rotation: Rotation | undefined,
  file: Reported,
  before: readonly TokenFileReport[],
): Pick<TokenFileReport, 'pausedDuring'> {
  if (rotation === undefined || !isRunning(rotation)) return {};
  const last = filterBySecret(before, file.secret).find(({ name }) => name === file.name);
  const program = findPausedProgram(file, rotation) ?? (last?.pausedDuring && findPausedProgram(last, rotation));
  return program === undefined ? {} : { pausedDuring: { rotation: rotation.id, program } };
}

/** Returns the programs that are paused or were paused during `rotation`, as `HOST/NAME`. */
export function listPaused({ registry, reports }: Using<'evidence'>, rotation: Rotation): string[] {
  return [...registry.entries()].flatMap(({ id, incarnation }) =>
    filterBySecret(reports.of(id, incarnation).tokenFiles, rotation.secret).flatMap((file) => {
      const program = findPausedProgram(file, rotation);
      return program === undefined ? [] : serviceId(id, program);
    }),
  );
}

function findPausedProgram(
  { name, problem, cause, pausedDuring }: Reported & Pick<TokenFileReport, 'pausedDuring'>,
  { id }: Rotation,
): string | undefined {
  if (problem === 'service_paused') return cause ?? name;
  return pausedDuring?.rotation === id ? pausedDuring.program : undefined;
}
