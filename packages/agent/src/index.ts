/** Exports the agent for the CLI, and its individual parts for the simulator. */

export { WakeableSocket } from './adapters/hub/wakeable-socket.ts';
export { createHostListener, type HostListener, type HostSockets } from './adapters/listener/host-listener.ts';
export { createHostHandler } from './adapters/listener/host-server.ts';
export { openServiceSockets } from './adapters/services/service-server.ts';
export { systemFiles } from './adapters/system/system-files.ts';
export { leaveFleet, prepareJoin, reloadAgent, resetHostKey } from './control/main.ts';
export { describeLease, leaseHolderOf } from './hub/lease.ts';
export * from './legacy/exports.ts';
export { presentedToken } from './listener/acceptance.ts';
export { createHubWakeups, type HubWakeups } from './loop/hub-wakeups.ts';
export { runLoop } from './loop/loop.ts';
export type { AgentOptions } from './main.ts';
export { joinReports } from './reports/reports.ts';
export { createServices } from './services/services.ts';
export { sendLeave } from './startup/leave.ts';
export { decideStart, type Given, tokenDigest } from './startup/start.ts';
export type { AgentState } from './state/agent-state.ts';
export { type DurableState, encodeDurableState } from './state/durable-state.ts';
export { keepCounters, readKeptCounters, SERVICES, takeKeptCounters } from './state/kept-counters.ts';
export { loadState, prepareDirectory } from './state/load.ts';
export { createPersist } from './state/persist.ts';
