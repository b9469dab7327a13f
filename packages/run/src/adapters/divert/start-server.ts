/** Repeats the start of a server that systemd has refused for lack of a diversion. systemd itself never repeats it. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { isKeptDownByFront, parseProperties } from '@rollcall/core/internal/units';
import { say, warn } from '../system/log.ts';

const OPTIONS = { env: { PATH: '/usr/bin:/bin' }, timeout: 30_000 } as const;

/** Queues the start of the unit if its front has kept it down. Needs root and the pinned diversion. Never rejects. */
export async function startKeptDownServer(unit: string): Promise<void> {
  const systemctl = async (...action: string[]): Promise<string> =>
    (await promisify(execFile)('systemctl', ['--no-ask-password', ...action, '--', unit], OPTIONS)).stdout;
  try {
    if (!isKeptDownByFront(parseProperties(await systemctl('show')))) return;
    // The unit is ordered after the front, so its start cannot finish before the front is ready.
    await systemctl('start', '--no-block');
    say(`starting ${unit}, which could not start without its front`);
  } catch (error) {
    warn('unit_state_unknown', `${unit}: ${(error as { stderr?: string }).stderr?.trim() || 'systemctl failed'}`);
  }
}
