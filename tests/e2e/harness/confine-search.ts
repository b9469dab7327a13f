/** Agents up to 0.3.0 do not know `scan_processes`, so their search runs in a PID namespace of its own. */
import { linkSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const LAUNCHER = `const user = process.getuid() === 0 ? [] : ['--map-root-user'];
const search = [process.execPath, import.meta.dirname + '/released-search.js'];
process.execve('/usr/bin/unshare', ['unshare', ...user, '--pid', '--kill-child', '--mount-proc', ...search], process.env);
`;

/** Puts a launcher in front of the search program in `bundle`. The agent itself keeps its process id and signals. */
export function confineSearch(bundle: string): void {
  const search = join(bundle, 'search-main.js');
  try {
    linkSync(search, join(bundle, 'released-search.js'));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // Release e74c039 has no search.
    if (code === 'ENOENT') return;
    if (code !== 'EEXIST') throw error;
  }
  writeFileSync(`${search}.${process.pid}`, LAUNCHER);
  renameSync(`${search}.${process.pid}`, search);
}
