/** The checks that `rollcall service connect` writes, and the agent runs. */
export { type CheckConfig, checkList, checkNameOf, pauseKeysOf } from '../config/check-config.ts';
