/** Lists the containers of this host, each with its processes. */
import { readFileSync } from 'node:fs';
import type { Container } from '@rollcall/core/internal/units';
import { attempt } from '@rollcall/run/internal/run-files';
import { findMount } from '../../scan/container-mounts.ts';
import {
  describeDocker,
  describePodman,
  type RuntimeConfig,
  readMonitor,
  type SeenContainer,
} from '../../scan/containers.ts';
import { isDatabaseServer } from '../../scan/first-start.ts';
import type { RunningProcess } from '../../scan/process-owners.ts';
import { readFirstScripts } from '../compose/first-scripts.ts';
import { readProcess } from '../system/read-proc.ts';
import { createNamedFiles } from './named-files.ts';

/** The sources of their mounts are real paths. */
export function describeContainers(
  docker: readonly Container[],
  processes: readonly RunningProcess[],
): SeenContainer[] {
  const ofPodman = processes.flatMap((conmon) => {
    const monitor = readMonitor(conmon);
    if (monitor === undefined) return [];
    // Any user can start a program with such arguments, and must not choose what root reads.
    const read = (): RuntimeConfig => JSON.parse(readFileSync(`${monitor.bundle}/config.json`, 'utf8'));
    return describePodman(conmon, monitor, (conmon.uid === 0 && attempt(read)) || {}, processes) ?? [];
  });
  const all = [...docker.flatMap((one) => describeDocker(one, processes) ?? []), ...ofPodman];
  if (all.length === 0) return [];
  const { realPath } = createNamedFiles([]);
  return all.map((container) => ({
    ...container,
    ...(isDatabaseServer(container) && { firstScripts: readFirstScripts(container.pid) }),
    mounts: container.mounts.map((mount) => ({ ...mount, source: realPath(mount.source) ?? mount.source })),
  }));
}

/** Whether the container mounts just this file, and not only for the first start of a database server. */
export function mountsFile(container: Container, path: string): boolean {
  const first = container.State.Pid > 0 ? [readProcess(container.State.Pid)] : [];
  return describeContainers([container], first).some((one) => findMount(one, path) === 'file');
}
