/** Credentials for a hub over TCP: the token of the operator, and the file that identifies the hub. */
import { RollcallError } from '@rollcall/core/errors';
import {
  encodeToken,
  type HubRootFile,
  parseHubRootFile,
  parseToken,
  parseTokenFile,
  SecretBytes,
} from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { readPlainFile, readSecretFile } from '../input/input-file.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';

export interface HubCredentials {
  readonly token: SecretBytes<'operator-token'>;
  readonly trust: HubRootFile;
}

/** Throws `usage`, `file_unreadable`, `malformed_token`, `malformed_file`. */
export async function readHubCredentials(
  context: Pick<Context, 'io' | 'global' | 'progress'>,
): Promise<HubCredentials> {
  const { io, global } = context;
  const tokenFile = global.operatorTokenFile ?? io.env['ROLLCALL_OPERATOR_TOKEN_FILE'];
  const rootFile = global.hubRootFile ?? io.env['ROLLCALL_HUB_ROOT_FILE'];
  if (!tokenFile)
    throw usageError(
      'connecting over TCP requires an operator token',
      'Set --operator-token-file or ROLLCALL_OPERATOR_TOKEN_FILE. Create a token with `rollcall operator add`.',
    );
  if (!rootFile)
    throw usageError(
      'connecting over TCP requires the hub-root file',
      'Set --hub-root-file or ROLLCALL_HUB_ROOT_FILE. `rollcall hub status` on the hub’s machine prints the file.',
    );
  const trust = parseNamed(
    rootFile,
    parseHubRootFile,
    await readPlainFile(context, rootFile, limits.secretFileMaxBytes),
  );
  const bytes = await readSecretFile(context, tokenFile);
  const value = parseNamed(tokenFile, (read) => parseToken('rco', parseTokenFile(read)), bytes);
  return { trust, token: new SecretBytes('operator-token', value) };
}

export function authorization({ token }: HubCredentials): string {
  return `Bearer ${encodeToken('rco', token.reveal())}`;
}

/** The error names the file, and never its content. */
function parseNamed<T>(file: string, parse: (bytes: Uint8Array) => T, bytes: Uint8Array): T {
  try {
    return parse(bytes);
  } catch (error) {
    throw error instanceof RollcallError ? new RollcallError(error.code, { ...error.details, file }) : error;
  }
}
