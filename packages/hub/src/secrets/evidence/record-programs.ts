/**
 * Records the state of the programs that use a host's token files, and that its agent restarts to load a new version.
 * `record-report.ts` calls these functions for each heartbeat, and stores the results in the host's report. The hub
 * remembers a program that has disappeared from the reports, because the agent may restart too, and then forgets it.
 */

import { hasFailed } from '@rollcall/core/internal/restarts';
import {
  describePrograms,
  followPrograms,
  followReencrypters,
  handovers,
  hasEnded,
  programStates,
  reencryptionStates,
} from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import { isExcluded, isRunning, serviceId } from '@rollcall/core/rotation';
import type { ProgramReport, TokenFileReport as ReportedFile } from '@rollcall/protocol';
import { filterBySecret } from '../../database/by-secret.ts';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { ANSWER_WITHIN_MS } from '../../fleet/restarts/instances.ts';
import type { Using } from '../../hub.ts';
import { inferPrograms } from '../../legacy/restart-turns.ts';
import type { ProgramRecord, TokenFileReport } from './token-file-report.ts';

/** The problems that mean that a service does not respond to its probe. */
const SILENT: ReadonlySet<string | undefined> = new Set(['service_unreachable', 'service_timeout']);

/**
 * Returns the program records for each token file in the heartbeat, merged with those in `before`, the token files of
 * the host's previous report. Omits files without known programs. Stores nothing.
 */
export function recordPrograms(
  hub: Using<'evidence'>,
  { sender: { entry }, body, time }: ReceivedHeartbeat,
  before: readonly TokenFileReport[],
): ReadonlyMap<ReportedFile, readonly ProgramRecord[]> {
  const known = new Map(before.filter(({ programs }) => programs).map((file) => [`${file.secret} ${file.name}`, file]));
  const forgotten = new Set([...known.values()].flatMap((file) => listForgotten(hub, entry.id, file)));
  // An agent can go down before it reports that a restart has begun. So treat an outdated program with a restart slot
  // as restarting: if it is gone in the next report, its restart has failed.
  const withRestartSlot = (program: ProgramRecord): ProgramRecord =>
    program.state === 'up' && program.isBehind && hub.restartTurns.hasTurn(entry.id, program.id)
      ? { ...program, state: 'restarting' }
      : program;
  const shutDown = new Set(body.shutDown);
  // A program that has not answered its probe in time during its restart slot has failed, even if the agent reports it
  // as shut down on purpose. Only the hub knows about that failure.
  for (const { id, silentSinceMs = Infinity } of [...known.values()].flatMap(({ programs = [] }) => programs))
    if (time.nowMs - silentSinceMs >= ANSWER_WITHIN_MS && hub.restartTurns.hasTurn(entry.id, id)) shutDown.delete(id);
  const silent = new Set(body.services?.filter(({ problem }) => SILENT.has(problem)).map(({ name }) => name));
  const recorded = new Map<ReportedFile, readonly ProgramRecord[]>();
  for (const file of body.tokenFiles ?? []) {
    const last = known.get(`${file.secret} ${file.name}`)?.programs?.filter(({ id }) => !forgotten.has(id));
    const isWritten = file.state === 'reloaded' || file.state === 'unreloaded';
    const reported = file.programs?.map((program) => toRecord(program, isWritten ? file.revision : null));
    const programs =
      reported === undefined
        ? // After a write, an agent reports no programs until it has checked them.
          (inferPrograms(file, last, hub.restartTurns.hasTurn(entry.id, file.name)) ??
          (file.state === 'reloaded' ? undefined : last))
        : followPrograms(
            last?.filter(({ isInferred }) => !isInferred).map(withRestartSlot) ?? [],
            reported,
            time.nowMs,
            shutDown,
          );
    const withSilence = (program: ProgramRecord): ProgramRecord => {
      const sinceMs = last?.find(({ id }) => id === program.id)?.silentSinceMs ?? time.nowMs;
      return { ...program, silentSinceMs: program.state === 'up' && silent.has(file.name) ? sinceMs : undefined };
    };
    if (programs !== undefined) recorded.set(file, programs.slice(0, 2 * limits.programsPerTokenFile).map(withSilence));
  }
  return recorded;
}

/**
 * Returns the ids of missing programs that the hub can forget, because an operator has excluded their service from the
 * running rotation, or because a rotation has finished without them.
 */
function listForgotten({ secrets }: Using<'evidence'>, host: string, file: TokenFileReport): string[] {
  const rotation = secrets.rotation(file.secret);
  return (file.programs ?? []).flatMap(({ id, endedAtMs }) => {
    if (rotation === undefined || endedAtMs === undefined) return [];
    if (isRunning(rotation)) return isExcluded(serviceId(host, file.name), new Set(rotation.excluded)) ? id : [];
    return rotation.phase === 'done' && rotation.phaseStartedAtMs > endedAtMs ? id : [];
  });
}

/**
 * Converts a reported program to its stored form. An unknown `state` or `handover` from a later release is mapped to
 * the value that allows the fewest further restarts.
 */
function toRecord(program: ProgramReport, revision: number | null): ProgramRecord {
  const { id, service, isBehind, budget, restartMs, stopMs, unhonored, pendingEdit: edit, obstacle, cause } = program;
  const state = programStates.find((known) => known === program.state) ?? 'restarting';
  const handover = handovers.find((known) => known === program.handover) ?? 'closes';
  const ofUnit = {
    ...(program.holdsOnDemand && { holdsOnDemand: true }),
    ...(stopMs && { stopMs }),
    ...(program.drains && { drains: true }),
    ...(program.passedTrials && { passedTrials: program.passedTrials }),
    ...(unhonored && { unhonored: { unit: unhonored.unit, settings: unhonored.settings } }),
    ...(program.tiedUnits && { tiedUnits: program.tiedUnits.map(({ unit, program: id }) => ({ unit, program: id })) }),
    ...(program.staleVariables && {
      staleVariables: program.staleVariables.map(({ unit, variable }) => ({ unit, variable })),
    }),
    ...(obstacle && { obstacle: { problem: obstacle.problem, cause: obstacle.cause } }),
    ...(edit && {
      pendingEdit: { unit: edit.unit, file: edit.file, sinceMs: edit.sinceMs, onlyWarns: edit.onlyWarns },
    }),
  };
  return { id, service, state, isBehind, handover, budget, restartMs, cause, revision, ...ofUnit };
}

/**
 * Returns the token file's report with its programs. While one of them is restarting, or was lost in a restart, the
 * file does not count as reloaded. The cause of a failure lists the failed programs.
 */
export function withPrograms(file: TokenFileReport, programs: readonly ProgramRecord[] | undefined): TokenFileReport {
  if (programs === undefined) return file;
  const notInForce = { ...file, programs, reloadedRevision: null, holds: null };
  if (programs.some(({ state }) => state === 'lost'))
    return { ...notInForce, problem: 'run_restart_failed', cause: describePrograms(programs.filter(hasFailed)) };
  const failed = programs.filter(hasFailed).map(({ service }) => service);
  if (failed.length > 0 && file.cause !== undefined)
    return { ...file, programs, cause: `${failed.join(', ')}: ${file.cause}`.slice(0, limits.placeCharacters) };
  const isRestarting = file.problem === null && programs.some(({ state }) => state === 'restarting');
  return isRestarting ? { ...notInForce, problem: 'unreloaded' } : { ...file, programs };
}

/**
 * Returns the programs of this token file that may need to re-encrypt stored data, with their progress, or `{}` if
 * there are none. `before` contains the token files of the host's previous report. Stores nothing.
 */
export function recordReencrypters(
  { secret, name, programs }: ReportedFile,
  before: readonly TokenFileReport[],
): Pick<TokenFileReport, 'reencrypters'> {
  const last = filterBySecret(before, secret).find((file) => file.name === name)?.reencrypters ?? [];
  const running = programs
    ?.filter((program) => !hasEnded(toRecord(program, null).state))
    .map(({ id, service, reencryption }) => {
      const state = reencryptionStates.find((known) => known === reencryption?.state) ?? 'running';
      return { id, service, ...(reencryption && { reencryption: { order: reencryption.order, state } }) };
    });
  const all = running === undefined ? last : followReencrypters(last, running);
  return all.length === 0 ? {} : { reencrypters: all.slice(0, 2 * limits.programsPerTokenFile) };
}
