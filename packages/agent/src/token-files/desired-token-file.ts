/** What a token file should contain, and who should own it. */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { type Assignment, isDrop } from '@rollcall/core/seal';
import { decodeText } from '@rollcall/core/text';
import { findUnsafeDirectory, type TokenFileConfig, type TokenFileReload } from '@rollcall/protocol';
import { listsAcceptedTokens, loadFilters } from '@rollcall/run/internal/templates';
import type { HeldIdentity } from '../identities/svid.ts';
import { systemCode } from '../state/files-on-disk.ts';
import { parseWantedKey, type TokenFileRecord, type WantedTokenFile } from './plan-token-file.ts';
import type { Accounts, TokenFileStorage } from './ports.ts';
import { type FilledTemplate, projectAssignment, projectIdentity, projectSignOn } from './project-assignment.ts';
import { SIGN_ON_FILE } from './sign-on-keys.ts';

export interface DesiredPorts {
  /** The id of this host. */
  readonly host: string;
  readonly files: TokenFileStorage;
  readonly accounts: Accounts;
  /** In V8's interpreter, one bcrypt hash would stop the heartbeats for seconds. */
  readonly enableCompilers?: () => void;
  /** The user that the agent runs as. */
  readonly uid: number;
  /** The last template that each token file could use, by the path of the token file. */
  readonly usableTemplates: Map<string, FilledTemplate>;
}

export interface DesiredTokenFile extends WantedTokenFile {
  /**
   * Set if the template is unusable or an account is unknown. The write then uses the last permissions, or the last
   * usable template if there is one, and may only revoke.
   */
  readonly fallback?: { readonly error: unknown; readonly hasTemplate: boolean };
  /** For a program that restarts: the digest of the content without its disabled versions. */
  readonly validDigest?: string;
}

type DesiredContent = Pick<DesiredTokenFile, 'projection' | 'fallback' | 'validDigest'>;

export async function desiredState(
  ports: DesiredPorts,
  tokenFile: TokenFileConfig,
  held: Assignment | HeldIdentity,
  record: TokenFileRecord | undefined,
): Promise<DesiredTokenFile | 'dropped' | undefined> {
  if (held === undefined) return undefined;
  if (held === 'unassigned' || ('send' in held && isDrop(held))) return 'dropped';
  const { permissions, ...lookup } = await permissionsFor(ports, tokenFile, record);
  const identity = 'send' in held ? undefined : projectIdentity(tokenFile, held);
  const content: DesiredContent | undefined =
    'send' in held ? await project(ports, tokenFile, held) : identity && { projection: identity };
  if (content === undefined) return undefined;
  const fallback = 'error' in lookup ? { fallback: { error: lookup.error, hasTemplate: true } } : {};
  return { ...fallback, ...content, ...permissions };
}

/**
 * If the lookup of the owner or group fails, returns the permissions of the last write with the `error`, so that a
 * deleted account or a directory outage cannot block a revocation. Throws if there was no such write.
 */
export async function permissionsFor(
  { accounts }: DesiredPorts,
  { owner, group, mode }: Pick<TokenFileConfig, 'owner' | 'group' | 'mode'>,
  record: TokenFileRecord | undefined,
): Promise<{ readonly permissions: Omit<WantedTokenFile, 'projection'>; readonly error?: unknown }> {
  try {
    const uid = owner === undefined ? {} : { uid: await idOf(owner, accounts.userId) };
    const gid = group === undefined ? {} : { gid: await idOf(group, accounts.groupId) };
    return { permissions: { mode, ...uid, ...gid } };
  } catch (error) {
    if (record?.written === undefined) throw error;
    const { secret: _, ...permissions } = parseWantedKey(record.written.wanted);
    return { permissions, error };
  }
}

/** The configured permissions may be the reason why the agent cannot write the file. */
export async function lastPermissions(
  { files }: DesiredPorts,
  { path, written }: Pick<TokenFileRecord, 'path' | 'written'>,
): Promise<Omit<WantedTokenFile, 'projection'>> {
  if (written !== undefined) return parseWantedKey(written.wanted);
  const found = await files.inspect(`${path}/send`);
  return found.kind === 'file' ? { mode: found.mode & 0o660, uid: found.uid, gid: found.gid } : { mode: 0o600 };
}

async function project(ports: DesiredPorts, tokenFile: TokenFileConfig, held: Assignment): Promise<DesiredContent> {
  if (tokenFile.signOnFrom) return { projection: projectSignOn(held, ports.host, tokenFile.signOnFrom) };
  const { usableTemplates } = ports;
  try {
    const template = await readTemplate(ports, tokenFile.template);
    const projection = projectAssignment(held, tokenFile, template);
    if (template === undefined) usableTemplates.delete(tokenFile.path);
    else usableTemplates.set(tokenFile.path, template);
    if (tokenFile.reload?.restart === undefined) return { projection };
    return { projection, validDigest: projectAssignment({ ...held, refuse: [] }, tokenFile, template).digest };
  } catch (error) {
    if (!isRollcallError(error, 'token_file_template_unusable')) throw error;
    const last = usableTemplates.get(tokenFile.path);
    try {
      const projection = projectAssignment(held, tokenFile, last);
      return { projection, fallback: { error, hasTemplate: last !== undefined } };
    } catch {
      // No template can take a token with unsupported characters.
      return { projection: projectAssignment(held, tokenFile), fallback: { error, hasTemplate: false } };
    }
  }
}

/** A template that another user can replace could make the agent copy any file that it can read. */
async function readTemplate(
  { files, uid, enableCompilers }: DesiredPorts,
  path: string | undefined,
): Promise<FilledTemplate | undefined> {
  if (path === undefined) return undefined;
  const unsafe = await findUnsafeDirectory(files, path, uid);
  if (unsafe !== undefined) throw new RollcallError('token_file_template_unusable', { cause: unsafe.fix });
  try {
    const text = decodeText(await files.read(await followLinks(files, path), limits.tokenFileMaxBytes));
    if (text === undefined) throw new RollcallError('token_file_template_unusable', { cause: 'not a text file' });
    await loadFilters(text, enableCompilers);
    return { name: templateFileName(path), text };
  } catch (error) {
    if (isRollcallError(error)) throw error;
    throw new RollcallError(
      'token_file_template_unusable',
      { cause: systemCode(error) ?? 'unknown' },
      { cause: error },
    );
  }
}

/** Each file of a mounted ConfigMap is a link. The caller has checked that no other user can change the links. */
async function followLinks(files: TokenFileStorage, path: string): Promise<string> {
  let at = path;
  for (let links = 0; links < limits.tokenFilePathLinks; links += 1) {
    const found = await files.inspect(at);
    if (found.kind !== 'link') break;
    at = found.target.startsWith('/') ? found.target : at.slice(0, at.lastIndexOf('/') + 1) + found.target;
  }
  return at;
}

/** The names of the files that the agent renders now, or has rendered before. */
export function templateNames(
  { template, signOnFrom }: TokenFileConfig,
  record: TokenFileRecord | undefined,
): readonly string[] {
  const names = new Set(record?.templates);
  if (template !== undefined) names.add(templateFileName(template));
  if (signOnFrom !== undefined) names.add(SIGN_ON_FILE);
  return [...names];
}

function templateFileName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1, -'.tmpl'.length);
}

/** Resolves a name or a decimal id. Throws `token_file_owner_unknown`. */
export async function idOf(account: string, find: (name: string) => Promise<number | undefined>): Promise<number> {
  const id = /^\d+$/.test(account) ? Number(account) : await find(account);
  if (id === undefined) throw new RollcallError('token_file_owner_unknown', { account });
  return id;
}

const PROXY = /\b(?:nginx|openresty|caddy|haproxy)\b/;

/**
 * Infers from the configuration whether a program checks tokens, or only sends one. `template` is the last usable one.
 * A template that the agent has not read may list the accepted tokens.
 */
export function checksTokens(config: TokenFileConfig, template: FilledTemplate | undefined): boolean {
  if (config.sendOnly === true) return false;
  if (config.service !== undefined || config.reload?.by === 'haproxy' || config.store?.mayVerify) return true;
  if (config.template !== undefined) return template === undefined || listsAcceptedTokens(template.text);
  // Without a template, a proxy reads its map of accepted tokens.
  return PROXY.test(reloadTarget(config.reload));
}

function reloadTarget(reload: TokenFileReload | undefined): string {
  if (reload?.by === 'unit') return reload.unit;
  if (reload?.by === 'signal') return reload.pidFile;
  return reload?.by === 'command' ? reload.command.join(' ') : '';
}
