/** Evaluates the settings of a unit that matter to a front beside it. Connecting, the agent, the front and `rollcall doctor` all ask here. */
import type { Properties } from './unit-kind.ts';

/** Returns whether the unit is down because its last start failed the assertion that its front's diversion exists. */
export function isKeptDownByFront(server: Properties): boolean {
  const { ActiveState, AssertResult, AssertTimestampMonotonic = '0', DropInPaths = '', Job } = server;
  // systemd also shows `no` for a unit that it has never tried to start.
  const hasFailedAssertion = AssertResult === 'no' && AssertTimestampMonotonic !== '0';
  const isDown = (ActiveState === 'inactive' || ActiveState === 'failed') && Job === undefined;
  return isDown && hasFailedAssertion && DropInPaths.includes('/rollcall-front.conf');
}
