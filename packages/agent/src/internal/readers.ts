/** Which running units probably read a file, by the rule of the search for copies. */
export { readProjectFiles } from '../adapters/scan/container-files.ts';
export { findReaders, listListeningUnits } from '../adapters/scan/find-readers.ts';
export { mountsFile } from '../adapters/scan/list-containers.ts';
export { askSearch } from '../adapters/status/status-socket.ts';
export { isSharedFolder } from '../scan/container-mounts.ts';
export { isCronFile } from '../scan/launchers.ts';
export { isPassiveFile } from '../scan/likely-readers.ts';
export { isPortMovable } from '../scan/movable-port.ts';
