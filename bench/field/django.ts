/** Prepares the disk and the package for `rotate-shop.ts`, which prints the results. */
import { join } from 'node:path';
import { django } from '../../tests/field/django/member.ts';
import { prepareImage } from '../../tests/field/harness/image.ts';
import { buildDeb, canLaunch, catchInterrupts, launch, NEEDS } from '../../tests/field/harness/launch.ts';
import { skipped } from '../measure.ts';
import { inWorkspace } from '../workspace.ts';

if (canLaunch) {
  const signal = catchInterrupts();
  await inWorkspace(async ({ dir }) => {
    const args = [await prepareImage({ packages: django.packages }), await buildDeb(dir), join(dir, 'disks')];
    if (!(await launch(join(import.meta.dirname, 'rotate-shop.ts'), args, signal))) process.exitCode = 1;
  });
} else process.stdout.write(JSON.stringify([skipped('django', NEEDS)]));
