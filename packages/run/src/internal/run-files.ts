/** The agent reads and places claims as the wrapper does, and shares its access to libc. */
export { Claims, readClaims } from '../adapters/files/claim-locks.ts';
export { attempt } from '../adapters/files/usable-files.ts';
export { copyAttributes, isUnwritten } from '../adapters/system/file-calls.ts';
export { watchOpens } from '../adapters/system/watch-opens.ts';
