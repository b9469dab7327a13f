/** Prepares the disk and the package for a benchmark that boots hosts, and prints its results itself. */
import { join } from 'node:path';
import { prepareImage } from '../../tests/field/harness/image.ts';
import { buildDeb, canLaunch, catchInterrupts, launch, NEEDS } from '../../tests/field/harness/launch.ts';
import { skipped } from '../measure.ts';
import { inWorkspace } from '../workspace.ts';

/** `script` starts in an empty network namespace, with the disk, the package and a folder as its arguments. */
export async function runOnSite(name: string, script: string, packages: readonly string[]): Promise<void> {
  if (!canLaunch) {
    process.stdout.write(JSON.stringify([skipped(name, NEEDS)]));
    return;
  }
  const signal = catchInterrupts();
  await inWorkspace(async ({ dir }) => {
    const args = [await prepareImage({ packages }), await buildDeb(dir), join(dir, 'disks')];
    if (!(await launch(join(import.meta.dirname, script), args, signal))) process.exitCode = 1;
  });
}
