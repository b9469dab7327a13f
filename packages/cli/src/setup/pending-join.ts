/** Passes a join token from `agent join` to `agent start` in the state directory, because a unit takes no arguments. */
import { join } from 'node:path';
import { parseTokenFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { readPlainText } from '../input/input-file.ts';
import type { Io } from '../ports.ts';

const TOKEN = 'pending-join-token';
const HOST = 'pending-join-host';

export async function writePendingJoin(
  { configFiles }: Io,
  stateDir: string,
  token: Uint8Array,
  host: string,
): Promise<void> {
  await configFiles.put({ path: join(stateDir, HOST), text: host, readers: {} });
  await configFiles.put({ path: join(stateDir, TOKEN), text: parseTokenFile(token), readers: {} });
}

export async function removePendingJoin({ configFiles }: Io, stateDir: string): Promise<void> {
  for (const name of [TOKEN, HOST]) await configFiles.remove(join(stateDir, name));
}

/** The settings for this start. The agent itself reports an unusable state directory. */
export async function readPendingJoin(io: Io, stateDir: string): Promise<{ join?: string; host?: string }> {
  const file = join(stateDir, TOKEN);
  if ((await io.files.stat(file).catch(() => undefined)) === undefined) return {};
  return { join: file, host: await readPlainText({ io }, join(stateDir, HOST), limits.secretFileMaxBytes) };
}
