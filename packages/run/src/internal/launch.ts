/** What the command `rollcall run` needs. It loads nothing of the wrapper. */

export { hasUnreadList, keepListedKeys, listHiddenVariables, readDotenv } from '../adapters/files/keep-listed-keys.ts';
export { readTemplate } from '../adapters/files/process-template.ts';
export { listRunFiles, type UsableRunFile } from '../adapters/files/usable-files.ts';
export { installExecutable } from '../adapters/install.ts';
export { exitOnSignals, findProgram, launch } from '../adapters/launch.ts';
export { findStaleWrappers } from '../adapters/stale-wrappers.ts';
export { mayBeDynamic } from '../adapters/system/dynamic-users.ts';
export type { Address, Places, Port, PortPlan, ProxyPlan, RunPlan, RunSecret } from '../plan.ts';
