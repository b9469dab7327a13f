/**
 * Computes what a token file (a directory or store from which a program reads a secret) should contain, and who should
 * own it. Each update of a token file starts here.
 *
 * The content comes from the host's assignment, which lists the versions of the secret to accept and send, or from a
 * service identity's certificate. This file adds the inputs that need I/O: the operator's template, and the ids of the
 * owner and group. If either is unusable, it falls back to the last usable one, so that a token can still be revoked.
 */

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
  /**
   * Turns on V8's compilers for a template that needs bcrypt. Interpreted, one hash would stop heartbeats for seconds.
   */
  readonly enableCompilers?: () => void;
  /** The user that the agent runs as. */
  readonly uid: number;
  /** The last template that each token file could use, by the path of the token file. */
  readonly usableTemplates: Map<string, FilledTemplate>;
}

export interface DesiredTokenFile extends WantedTokenFile {
  /**
   * Set if the template is unusable or an account is unknown. The result then has the last permissions, or the last
   * usable template, and may be written only to revoke a token. `hasTemplate` is false if the content lacks the
   * rendered template because no usable one is known.
   */
  readonly fallback?: { readonly error: unknown; readonly hasTemplate: boolean };
  /**
   * Set for a program that is restarted: the digest that the content would have without its disabled versions. If it is
   * unchanged, the program needs no restart.
   */
  readonly validDigest?: string;
}

type DesiredContent = Pick<DesiredTokenFile, 'projection' | 'fallback' | 'validDigest'>;

/**
 * Returns the desired content and permissions of a token file. Returns `dropped` if the hub has withdrawn the secret or
 * identity from this host, and `undefined` if the hub has not delivered it yet.
 *
 * An unusable template is reported in `fallback`. So is an unknown account, unless `record` has no earlier write, in
 * which case this throws `token_file_owner_unknown`. Also throws `token_file_value_unusable`.
 */
export async function desiredState(
  ports: DesiredPorts,
  tokenFile: TokenFileConfig,
  held: Assignment | HeldIdentity,
  record: TokenFileRecord | undefined,
): Promise<DesiredTokenFile | 'dropped' | undefined> {
  if (held === undefined) return undefined;
  const isWithdrawn = held === 'unassigned' || ('send' in held && isDrop(held));
  if (isWithdrawn) return 'dropped';
  const { permissions, ...lookup } = await permissionsFor(ports, tokenFile, record);
  const identity = 'send' in held ? undefined : projectIdentity(tokenFile, held);
  const content: DesiredContent | undefined =
    'send' in held ? await project(ports, tokenFile, held) : identity && { projection: identity };
  if (content === undefined) return undefined;
  const fallback = 'error' in lookup ? { fallback: { error: lookup.error, hasTemplate: true } } : {};
  return { ...fallback, ...content, ...permissions };
}

/**
 * Returns the configured mode, with the ids of the configured owner and group.
 *
 * If a lookup fails, returns the permissions of the last write together with the `error`, so that a deleted account or
 * an outage of the user directory cannot block a revocation. Throws that error if there was no such write.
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

/**
 * Returns the permissions that the token file had: those of the recorded write, else those of its `send` file, else
 * mode 0600. Used for a revocation, because the configured permissions may be why the agent cannot write the file.
 */
export async function lastPermissions(
  { files }: DesiredPorts,
  { path, written }: Pick<TokenFileRecord, 'path' | 'written'>,
): Promise<Omit<WantedTokenFile, 'projection'>> {
  if (written !== undefined) return parseWantedKey(written.wanted);
  const found = await files.inspect(`${path}/send`);
  return found.kind === 'file' ? { mode: found.mode & 0o660, uid: found.uid, gid: found.gid } : { mode: 0o600 };
}

/** Renders the files for an assignment. If the template is unusable, falls back to the last usable one, or to none. */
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
      // The last template fails too, for example because the token has characters that templates do not support.
      return { projection: projectAssignment(held, tokenFile), fallback: { error, hasTemplate: false } };
    }
  }
}

/**
 * Reads the template at `path`, if there is one. Throws `token_file_template_unusable` if it is unreadable or not text,
 * or if another user can replace it, because that user could make the agent copy any file that it can read.
 */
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

/**
 * Resolves `path` if it is a symlink, as each file of a mounted ConfigMap is. The caller must have checked that no
 * other user can change the links.
 */
async function followLinks(files: TokenFileStorage, path: string): Promise<string> {
  let at = path;
  for (let links = 0; links < limits.tokenFilePathLinks; links += 1) {
    const found = await files.inspect(at);
    if (found.kind !== 'link') break;
    at = found.target.startsWith('/') ? found.target : at.slice(0, at.lastIndexOf('/') + 1) + found.target;
  }
  return at;
}

/**
 * Returns the names of the extra files (templates and sign-on keys) that the agent renders now or has rendered before.
 */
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

/** Returns the numeric id of a user or group, given its name or a decimal id. Throws `token_file_owner_unknown`. */
export async function idOf(account: string, find: (name: string) => Promise<number | undefined>): Promise<number> {
  const id = /^\d+$/.test(account) ? Number(account) : await find(account);
  if (id === undefined) throw new RollcallError('token_file_owner_unknown', { account });
  return id;
}

const PROXY = /\b(?:nginx|openresty|caddy|haproxy)\b/;

/**
 * Infers from the configuration whether the program checks incoming tokens (true) or only sends one (false). `template`
 * is the last usable one. A template that the agent has not read is assumed to list the accepted tokens.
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
