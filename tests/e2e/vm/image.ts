/** The kernel and the disk that a guest boots from. Both are cached, and neither contains the package under test. */
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from '../harness/child.ts';
import { check } from '../package/machines.ts';

export interface System {
  readonly suite: string;
  readonly architecture: 'amd64' | 'arm64';
  /** The Debian release of the kernel, if it is not `suite`. */
  readonly kernelSuite?: string;
}

export interface Image {
  readonly kernel: string;
  readonly initrd: string;
  readonly disk: string;
  /** The SSH key of root. */
  readonly key: string;
}

/** Returns the paths of the cached files, and first builds those that are missing. */
export async function prepareImage({ suite, architecture, kernelSuite = suite }: System): Promise<Image> {
  const [kernel, disk] = await Promise.all([
    build('kernel', kernelSuite, architecture),
    build('disk', suite, architecture),
  ]);
  return {
    kernel: join(kernel, 'vmlinuz'),
    initrd: join(kernel, 'initrd'),
    disk: join(disk, 'disk'),
    key: join(disk, 'key'),
  };
}

async function build(part: 'kernel' | 'disk', suite: string, architecture: string): Promise<string> {
  const script = join(import.meta.dirname, `${part}.sh`);
  const name = `vm-${part}-${suite}-${architecture}-${hash('sha256', readFileSync(script)).slice(0, 8)}`;
  const cached = join(root, 'node_modules/.cache/rollcall', name);
  mkdirSync(dirname(cached), { recursive: true });
  await check('flock', [`${cached}.lock`, 'sh', script, suite, architecture, cached]);
  return cached;
}
