/** What `record.ts` and the test both know about the archive of a host whose units have no wrappers. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DISK } from '../../../package/compose/host.ts';
import { archiveOf } from '../../archive.ts';
import { bootHost, type Host } from '../host.ts';

/** Where the release has left each rotation. In that of `queue`, the worker is restarting in its turn. */
export const phases: Readonly<Record<string, string>> = {
  token: 'observe',
  store: 'accept',
  session: 'observe',
  data: 'switch',
  queue: 'switch',
};

export function unitsArchiveOf(commit: string): string {
  return archiveOf(commit).replace(/\.tar\.gz$/, '.units.tar.gz');
}

/** Boots a host with Docker and `/root/start-containers.sh`, but without Rollcall. The tests of Compose use the same disk. */
export async function bootDockerHost(cleanup: AsyncDisposableStack): Promise<Host> {
  const host = await bootHost(cleanup, DISK);
  host.write('/root/start-containers.sh', readFileSync(join(import.meta.dirname, 'start-containers.sh')));
  return host;
}
