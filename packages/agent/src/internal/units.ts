/** What `rollcall service connect` shares with the agent, so that both judge and run a unit in the same way. */
export { withFile } from '../adapters/managed-files/with-file.ts';
export { askTurn } from '../adapters/status/status-socket.ts';
export { runAsRoot } from '../adapters/units/run-side-unit.ts';
export { listAddresses, listKilledChildren, systemd } from '../adapters/units/systemd.ts';
export { unitOfCgroup } from '../scan/launchers.ts';
export { SYSTEM_PATH } from '../token-files/reload-program.ts';
export { judgeRestart } from '../units/judge-restart.ts';
export { type Activity, factsOf, hasProcess } from '../units/unit-facts.ts';
export type { Restart } from '../units/unit-memory.ts';
