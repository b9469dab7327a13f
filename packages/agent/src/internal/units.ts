/** What `rollcall service connect` shares with the agent, so that both judge and run a unit in the same way. */
export { withFile } from '../adapters/managed-files/with-file.ts';
export { askTurn } from '../adapters/status/status-socket.ts';
export { findUnitOfCgroup } from '../adapters/system/read-proc.ts';
export { findOwner } from '../adapters/system/user-accounts.ts';
export { readAsUser } from '../adapters/system/user-files.ts';
export { runAsRoot } from '../adapters/units/run-side-unit.ts';
export { listAddresses, listKilledChildren, systemd } from '../adapters/units/systemd.ts';
export { runUserSystemctl } from '../adapters/units/user-manager.ts';
export type { RunOutcome } from '../token-files/ports.ts';
export { SYSTEM_PATH } from '../token-files/reload-program.ts';
export { systemdDriver } from '../units/systemd-driver.ts';
export { UnitCommands } from '../units/unit-commands.ts';
export type { Systemd } from '../units/unit-ports.ts';
