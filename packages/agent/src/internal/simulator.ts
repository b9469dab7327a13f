/** The parts that the simulator runs against its own vendor, store and programs. */
export { assignmentsInUse } from '../deliveries/assignments-in-use.ts';
export type { Issuer } from '../issuers/issuer.ts';
export { runIssuers } from '../issuers/run-issuers.ts';
export { approvePlaces } from '../managed-files/approve-places.ts';
export { createManagedDestination, type OpenFile } from '../managed-files/managed-destination.ts';
export { type RunPorts, withRuns } from '../run/watch-runs.ts';
export { createStoreQuestions } from '../stores/ask-hub.ts';
export { createDestinations } from '../stores/run-destinations.ts';
export { createStoreDestination } from '../stores/store-destination.ts';
export { isStateConfirmed } from '../token-files/is-current.ts';
export { createTokenFiles, type TokenFilePorts } from '../token-files/run-token-files.ts';
export { runUnits, type Units } from '../units/run-units.ts';
export { superviseBySystemd } from '../units/systemd-driver.ts';
export type { Systemd } from '../units/unit-ports.ts';
export { EditWatch } from '../units/watch-edits.ts';
export type { UnitPorts } from '../units/watch-unit.ts';
