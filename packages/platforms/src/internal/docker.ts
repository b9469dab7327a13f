export { findServerAddress, readVariables } from '../adapters/compose-server.ts';
export * from '../adapters/docker.ts';
export { isFileOfProject, mysqlVariableOf, namesOf } from '../compose-server.ts';
