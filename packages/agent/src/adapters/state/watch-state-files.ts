/** Notices deleted state files. Without them, the host would lose its identity at the agent's next start. */
import { isMissing } from '@rollcall/protocol/adapters/file-info';
import { slotPath } from '../../state/files-on-disk.ts';

/** Returns a function that says whether a file has disappeared. It answers from its previous call, and never waits for the disk. */
export function watchStateFiles(directory: string): () => boolean {
  const seen = new Set<string>();
  const lost = new Set<string>();
  let isChecking = false;
  const check = async () => {
    isChecking = true;
    for (const path of [slotPath(directory, 0), slotPath(directory, 1)]) {
      if (!(await isMissing(path))) seen.add(path);
      else if (seen.delete(path)) lost.add(path);
    }
    isChecking = false;
  };
  return () => {
    const hasLost = lost.size > 0;
    lost.clear();
    if (!isChecking) void check();
    return hasLost;
  };
}
