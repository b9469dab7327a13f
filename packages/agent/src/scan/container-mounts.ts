/** Decides which files of the host a container probably reads through its mounts. */
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import type { ContainerMount, SeenContainer } from './containers.ts';
import { isOnlyForFirstStart } from './first-start.ts';
import { isCommonDirectory, isPassiveFile } from './likely-readers.ts';

/** Unlike `/data`, these belong to the system or to an engine. */
const OF_THE_HOST =
  /^\/(?:|s?bin|boot|dev|etc|home|lib\w*|media|mnt|opt|proc|root|run|srv|sys|tmp|usr|var|var\/lib\/(?:docker|containerd|containers)(?:\/volumes|\/containers(?:\/.*)?)?)$/;

/** A container that mounts such a folder watches the host or backs it up. */
export function isSharedFolder(path: string): boolean {
  return OF_THE_HOST.test(path) || (isCommonDirectory(path) && path.lastIndexOf('/') > 0);
}

export function listUsedMounts(container: SeenContainer): ContainerMount[] {
  return container.mounts.filter(
    ({ source, destination }) => !isSharedFolder(source) && !isOnlyForFirstStart(container, destination),
  );
}

/** `file` if the container mounts just that file, and `folder` if it is only one of those that it could read. */
export function findMount(container: SeenContainer, path: string): 'file' | 'folder' | undefined {
  const mounts = listUsedMounts(container).filter(
    ({ source, destination }) =>
      isWithin(path, source) && !isOnlyForFirstStart(container, destination + path.slice(source.length)),
  );
  if (mounts.some(({ source }) => source === path)) return 'file';
  return mounts.length > 0 && !isPassiveFile(path) ? 'folder' : undefined;
}
