/** Connects checks to real processes and servers. Most hosts have no check, so the adapters load on demand. */
import { isComposeUnit } from '@rollcall/core/internal/units';
import type { CheckPorts } from '../../checks/check-ports.ts';
import type { SetCommandPorts } from '../../checks/set-command/set-command-ports.ts';
import { systemd } from '../units/systemd.ts';

export const systemChecks: CheckPorts = {
  run: async (...args) => (await import('./run-check.ts')).runCheck(...args),
  readMetric: async (...args) => (await import('./read-metric.ts')).readMetric(...args),
  currentRunOf: async (unit) => (isComposeUnit(unit) ? '' : systemd.changeMarker(unit)),
  restart: async (unit) => (await import('./restart-now.ts')).restartNow(unit),
};

export const systemSetCommands: Pick<SetCommandPorts, 'run' | 'hasExited'> = {
  run: async (run) => (await import('./run-set-command.ts')).runSetCommand(run),
  hasExited: async (id) => (await import('./run-set-command.ts')).hasSetCommandExited(id),
};
