/** The disk that all hosts of a member boot from. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { bootstrapDebian, check } from '../../e2e/package/machines.ts';
import type { Member } from './member.ts';

const SCRIPT = join(import.meta.dirname, 'add-packages.sh');

/** Returns the path of a cached root: that of the package's tests, with the member's packages. */
export async function prepareImage({ packages }: Member): Promise<string> {
  const base = await bootstrapDebian('bookworm');
  const all = ['libatomic1', ...packages];
  const image = `${base}-${hash('sha256', readFileSync(SCRIPT, 'utf8') + all.join(' ')).slice(0, 8)}`;
  await check('flock', [`${image}.lock`, 'sh', SCRIPT, base, image, ...all]);
  return image;
}
