/** The coordinated cutover of the policy `--switch together`. */
export * from '../rotation/cutover/cutover.ts';
export * from '../rotation/cutover/decide-cutover.ts';
export { findObstacles, findSlowestRestartMs, listSetters } from '../rotation/cutover/requirements.ts';
export { cutoverActivities, describeCutoverFailure } from '../wording/cutover.ts';
