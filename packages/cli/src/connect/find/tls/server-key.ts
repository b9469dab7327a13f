/** Reads and finds the private key of a server that terminates TLS itself. */

import type { KeyObject, X509Certificate } from 'node:crypto';
import type { RunOptions } from '../../../run/read-options.ts';
import type { Context } from '../../../verb.ts';
import { readIfFile } from '../read-unit.ts';

/** Returns whether the flags ask for a front with the server's own key. Any other flag for TLS, or `--to`, means a wrapper. */
export function usesServerKey({ listen, tlsKey, tlsCert, tlsIdentity, to }: RunOptions): boolean {
  return listen !== undefined && tlsKey !== undefined && (tlsCert ?? tlsIdentity ?? to) === undefined;
}

/** Resolves to `undefined` unless the file contains a private key in PEM without a passphrase. */
export async function readKey(context: Context, path: string): Promise<KeyObject | undefined> {
  const { parseKey } = await import('@rollcall/run/internal/tls');
  return parseKey((await readIfFile(context, path).catch(() => '')).toString());
}

/** Resolves to the one path with the key of this certificate. Of several, only an operator knows which one a renewal replaces. */
export async function findKeyFile(
  context: Context,
  paths: readonly string[],
  certificate: X509Certificate,
): Promise<string | undefined> {
  const matching: string[] = [];
  for (const path of paths) {
    const key = await readKey(context, path);
    if (key !== undefined && certificate.checkPrivateKey(key)) matching.push(path);
  }
  return matching.length === 1 ? matching[0] : undefined;
}
