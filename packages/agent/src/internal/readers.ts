/** Which running units probably read a file, by the rule of the search for copies. */
export { findReaders } from '../adapters/scan/find-readers.ts';
export { mountsFile } from '../adapters/scan/list-containers.ts';
export { isPortMovable } from '../scan/movable-port.ts';
