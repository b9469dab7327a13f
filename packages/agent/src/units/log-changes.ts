/** Logs what the restart engine does with a connected unit. */
import type { Log } from '@rollcall/core/ports';
import { failureOf, requestedOf } from '@rollcall/restarts/internal/engine';
import type { UnitMemory } from '@rollcall/restarts/internal/units';
import { describeFailure } from './report-units.ts';

/** Logs each difference between two consecutive memories of a unit. */
export function logChanges(log: Log, unit: string, last: UnitMemory, next: UnitMemory): void {
  const { state } = next;
  const { problem: code, cause } = describeFailure(next) ?? {};
  if (cause !== undefined && cause !== failureOf(last.state)?.cause) {
    if (code === 'run_drain_failed') log.warn('the drain command of a unit failed; correct it', { unit, code, cause });
    else log.warn('a unit did not become healthy after its restart; see its journal', { unit, code, cause });
  }
  if (next.traits.includes('savesAtStop') && !last.traits.includes('savesAtStop'))
    log.info('a unit overwrites its file when it stops, so the agent now writes that file while the unit is stopped', {
      unit,
    });
  if (state.name !== last.state.name) log.info('the state of a unit has changed', { unit, state: state.name });
  const step = requestedOf(state);
  const isNewRequest = step !== undefined && step.askedAtMs !== requestedOf(last.state)?.askedAtMs;
  if (!isNewRequest || step.name === 'stopping' || step.name === 'writing') return;
  const versions = state.name === 'rollingBack' ? 'its previous' : 'the current';
  log.info(`${step.name === 'reloading' ? 'reloading' : 'restarting'} a unit with ${versions} versions`, { unit });
}
