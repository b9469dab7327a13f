export { findServerAddress } from '../adapters/compose-server.ts';
export * from '../adapters/docker.ts';
