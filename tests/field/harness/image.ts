/** The disk that all hosts of a member boot from. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findTool } from '../../e2e/harness/tool.ts';
import { bootstrapDebian, check } from '../../e2e/package/machines.ts';
import type { Member } from './member.ts';

const SCRIPT = join(import.meta.dirname, 'add-packages.sh');
const CONDA_SCRIPT = join(import.meta.dirname, 'add-conda-packages.sh');

export type Disk = Pick<Member, 'packages' | 'condaPackages'>;

/** Returns the path of a cached root: that of the package's tests, with the member's packages. */
export async function prepareImage({ packages, condaPackages }: Disk, suite = 'bookworm'): Promise<string> {
  const image = await derive(await bootstrapDebian(suite), SCRIPT, ['libatomic1', ...packages]);
  if (condaPackages === undefined) return image;
  const micromamba = findTool('micromamba');
  if (micromamba === undefined) throw new Error(`Install micromamba to get ${condaPackages.join(', ')}.`);
  return derive(image, CONDA_SCRIPT, [micromamba, ...condaPackages]);
}

async function derive(base: string, script: string, args: readonly string[]): Promise<string> {
  const image = `${base}-${hash('sha256', readFileSync(script, 'utf8') + args.join(' ')).slice(0, 8)}`;
  await check('flock', [`${image}.lock`, 'sh', script, base, image, ...args]);
  return image;
}
