export { findServerAddress, listRunning, readVariables } from '../adapters/compose-server.ts';
export * from '../adapters/docker.ts';
export { isFileOfProject, mysqlVariableOf, namesOf, type RunningContainer } from '../compose-server.ts';
