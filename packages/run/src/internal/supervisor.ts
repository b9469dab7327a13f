/** The supervisor without its adapter, for the simulator. */

export { chooseToken, holdingOfToken, wantedHolding } from '../credentials/choose-token.ts';
export { type CommandRun, OrderedReencryption } from '../reencrypt/reencrypt.ts';
export { programOf, versionClaimsOf } from '../supervisor/describe.ts';
export { waitLimitMs } from '../supervisor/restart.ts';
export type * from '../supervisor/state.ts';
export { startSupervisor, supervise } from '../supervisor/supervise.ts';
export { timingsOf } from '../supervisor/test-health.ts';
