/**
 * Takes the tokens away from programs. Removing the files is not enough: a library keeps its last tokens while it cannot
 * read the file, and nginx and Caddy keep their old configuration if a map is missing. So verifiers get empty files.
 */
import type { Log, Random } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { causeOf } from '../state/files-on-disk.ts';
import { type DesiredPorts, permissionsFor } from './desired-token-file.ts';
import { inspectTokenFile } from './live-token-file.ts';
import { hasRevokedToken, parseWantedKey, type TokenFileRecord } from './plan-token-file.ts';
import { withdrawn } from './project-assignment.ts';
import { newDirectoryName, parentOf } from './token-file-names.ts';
import { assertSafeParent, clearLeftovers, makeDirectory, switchLink } from './write-token-file.ts';

type Ports = DesiredPorts & { readonly random: Random; readonly hubRoot: Uint8Array };

/** Call this after the removal, which frees the disk space. Does nothing if something else is at the path. */
export async function writeWithdrawal(
  ports: Ports,
  tokenFile: Pick<TokenFileConfig, 'path' | 'secret' | 'sendOnly' | 'owner' | 'group' | 'mode'>,
  record: TokenFileRecord | undefined,
): Promise<void> {
  const { files } = ports;
  const { path } = tokenFile;
  if (tokenFile.sendOnly || isIdentity(tokenFile.secret)) return;
  if ((await files.inspectTarget(parentOf(path))).kind === 'absent') return;
  if ((await files.inspect(path)).kind !== 'absent') return;
  const directory = newDirectoryName(path, ports.hubRoot, ports.random);
  const { permissions } = await permissionsFor(ports, tokenFile, record);
  await makeDirectory(files, `${parentOf(path)}/${directory}`, { projection: withdrawn, ...permissions });
  await switchLink(files, path, { directory, isAbsent: true });
}

/**
 * A program may still read a token file that is no longer configured. So the file stays until it accepts a token that
 * the hub has revoked.
 */
export async function withdrawUnconfigured(
  ports: Ports & { readonly log: Log },
  records: Iterable<TokenFileRecord>,
  configured: readonly { readonly config: TokenFileConfig }[],
  assignments: ReadonlyMap<string, Assignment>,
): Promise<void> {
  for (const record of records) {
    const { path } = record;
    if (configured.some(({ config }) => config.path === path)) continue;
    try {
      if (await withdrawIfRevoked(ports, record, assignments))
        ports.log.warn('the agent emptied a former token file that had a revoked token; reload its program', { path });
    } catch (error) {
      ports.log.warn('the agent cannot check or empty a former token file; delete it', { path, cause: causeOf(error) });
    }
  }
}

async function withdrawIfRevoked(
  ports: Ports,
  { path, written, templates }: TokenFileRecord,
  assignments: ReadonlyMap<string, Assignment>,
): Promise<boolean> {
  if (written === undefined) return false;
  const { secret, ...permissions } = parseWantedKey(written.wanted);
  const held = assignments.get(secret);
  const live = await inspectTokenFile(ports.files, path);
  if (held === undefined || !hasRevokedToken(held, written, live)) return false;
  await assertSafeParent(ports, path);
  const directory = newDirectoryName(path, ports.hubRoot, ports.random);
  const { files } = ports;
  try {
    await makeDirectory(files, `${parentOf(path)}/${directory}`, { projection: withdrawn, ...permissions });
    await switchLink(files, path, { directory, isAbsent: false });
  } finally {
    const found = await files.inspect(path);
    await clearLeftovers(files, path, new Set(found.kind === 'link' ? [found.target] : []), templates);
  }
  return true;
}
