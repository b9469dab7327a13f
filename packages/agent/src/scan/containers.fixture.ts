import type { SeenContainer } from './containers.ts';
import type { RunningProcess } from './process-owners.ts';

export function processOf(line: string, changes: Partial<RunningProcess> = {}): RunningProcess {
  const args = line.split(' ');
  return { pid: 7, parent: 1, name: args[0]?.split('/').at(-1) ?? '', unit: undefined, args, ...changes };
}

export function containerOf(
  settings: Record<string, string> = {},
  changes: Partial<SeenContainer> = {},
): SeenContainer {
  const named = { id: 'a'.repeat(64), name: 'web', place: 'docker:web', image: 'app', directory: '' };
  return { ...named, pid: 7, members: [], settings: new Map(Object.entries(settings)), mounts: [], ...changes };
}
