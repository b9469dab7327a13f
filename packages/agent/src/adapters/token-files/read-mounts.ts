/** Reads the mounts of all processes from /proc. A system without /proc has none. */
import { readlinkSync } from 'node:fs';
import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { systemCode } from '../../state/files-on-disk.ts';
import { type MountTable, mountsOf, parseMountInfo } from '../../token-files/mounts.ts';
import type { Mounts } from '../../token-files/ports.ts';
import { listProcesses, processName } from '../system/read-proc.ts';

/** The process has exited, or is a zombie. */
const GONE: ReadonlySet<string | undefined> = new Set(['ENOENT', 'ESRCH', 'EINVAL']);

export async function readMounts(): Promise<Mounts> {
  const table = await readTable();
  return {
    isComplete: table.isComplete,
    of: async (path) => {
      if (table.candidates.length === 0) return [];
      const parent = await realpath(dirname(path)).catch(() => dirname(path));
      return mountsOf(table, join(parent, basename(path)));
    },
  };
}

async function readTable(): Promise<MountTable> {
  const pids = [...listProcesses(), process.pid];
  // With hidepid, an unprivileged user does not see init.
  let isComplete = process.platform !== 'linux' || pids.includes(1);
  const read = (pid: number | 'self') =>
    readFile(`/proc/${pid}/mountinfo`, 'utf8').catch((error: unknown) => {
      isComplete &&= GONE.has(systemCode(error));
      return '';
    });
  const candidates: MountTable['candidates'][number][] = [];
  const views = new Set<string>();
  const texts = new Set<string>();
  for (const pid of pids) {
    const view = viewOf(pid);
    if (views.has(view)) continue;
    const text = await read(pid);
    if (text !== '') views.add(view);
    if (!text.includes('.rollcall-') || texts.has(text)) continue;
    texts.add(text);
    const named = `process ${pid} (${processName(pid)})`;
    for (const mount of parseMountInfo(text)) candidates.push({ ...mount, process: named });
  }
  const own = candidates.length === 0 ? [] : parseMountInfo(await read('self'));
  return { own, candidates, isComplete };
}

/** Equal for processes that see the same mounts. Only root can tell this for the processes of other users. */
function viewOf(pid: number): string {
  try {
    return `${readlinkSync(`/proc/${pid}/ns/mnt`)} ${readlinkSync(`/proc/${pid}/root`)}`;
  } catch {
    return String(pid);
  }
}
