/** The agent reads and places claims as the wrapper does. */
export { Claims, readClaims } from '../adapters/files/claim-locks.ts';
export { attempt } from '../adapters/files/usable-files.ts';
