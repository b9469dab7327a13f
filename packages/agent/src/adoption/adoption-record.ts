/** With this file, a restarted agent reports its Secrets in its first heartbeat, and repairs them while the hub is away. */

import { hash } from 'node:crypto';
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { limits } from '@rollcall/core/limits';
import type { RecordPorts } from '../token-files/token-file-record.ts';
import type { Adoption } from './annotations.ts';

type Ports = RecordPorts & { readonly hubRoot: Uint8Array };

/** The consent of one hub says nothing about the secrets of another. */
function pathOf({ directory, hubRoot }: Ports): string {
  return `${directory}/adoptions-${encodeHex(hubRoot).slice(0, 16)}.json`;
}

/** Rejects if the file is absent or damaged. */
export async function readAdoptions(ports: Ports): Promise<readonly Adoption[]> {
  const { adoptions, sha256 } = JSON.parse(
    Buffer.from(await ports.files.read(pathOf(ports), limits.stateFileMaxBytes)).toString(),
  );
  if (hash('sha256', JSON.stringify(adoptions)) !== sha256) throw new Error('damaged');
  return adoptions as readonly Adoption[];
}

export async function writeAdoptions(ports: Ports, adoptions: readonly Adoption[]): Promise<void> {
  await ports.takeLock?.();
  const json = JSON.stringify({ adoptions, sha256: hash('sha256', JSON.stringify(adoptions)) });
  await replaceAtomically(ports.files, pathOf(ports), utf8(`${json}\n`));
}
