/** What `rollcall service connect` shares with the agent, so that both judge a Compose service in the same way. */
export * from '../adapters/compose/check-service.ts';
export { findTarget } from '../adapters/compose/compose.ts';
export { listServerCopies } from '../adapters/compose/list-server-copies.ts';
export { findProgram, passesHealthCheck } from '../adapters/compose/run-compose.ts';
export type { Target } from '../compose/compose-commands.ts';
export { MOUNTED } from '../compose/compose-config.ts';
export type { ServerCopy } from '../compose/server-copies.ts';
export { valuesOf } from '../managed-files/find-places.ts';
