/** Lets systemd start a unit that the agent has stopped for a write, in case the agent does not return to start it. */
import { randomBytes } from 'node:crypto';
import { readCommand } from '@rollcall/platforms/internal/run-command';
import { FALLBACK_START_MS } from '../../units/unit-ports.ts';
import { runSafeCommand } from '../system/system-processes.ts';
import { ENVIRONMENT } from './systemctl.ts';

/**
 * Starts a temporary timer that starts `unit` and the `tied` units some time after `unit` has stopped. The timer conflicts with
 * `unit`, so this call also begins that stop, and any start of `unit` removes the timer. Never rejects.
 */
export async function scheduleFallbackStart(unit: string, tied: readonly string[]): Promise<void> {
  const command = [
    '/usr/bin/systemd-run',
    '--no-block',
    '--collect',
    `--unit=rollcall-fallback-${randomBytes(6).toString('hex')}`,
    `--description=Start ${unit} if the Rollcall agent does not`,
    `--on-active=${FALLBACK_START_MS}ms`,
    '--timer-property=AccuracySec=1s',
    `--timer-property=Conflicts=${unit}`,
    `--timer-property=After=${unit}`,
    ...[unit, ...tied].map((one) => `--property=Wants=${one}`),
    '/bin/true',
  ];
  await readCommand(runSafeCommand, command, { environment: ENVIRONMENT, timeoutMs: 30_000, maxBytes: 65_536 });
}
