/**
 * Renders the files of a token directory, from which a program reads a secret. The result is called a projection. Its
 * source is an assignment (the hub's list of the versions of a secret to accept, send and refuse) or an SVID (the
 * certificate or JWT of a service identity).
 *
 * These are pure functions: the same input always gives the same bytes, so a digest shows whether a write is needed.
 */

import { hash } from 'node:crypto';
import { decodeUtf8, encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment, AssignmentValue, MasterValue } from '@rollcall/core/seal';
import { formatFieldFiles, VALUE_FILE } from '@rollcall/platforms/internal/field-formats';
import type { TokenFileConfig } from '@rollcall/protocol';
import { fillTemplate, listsAcceptedTokens } from '@rollcall/run/internal/templates';
import { encodeCertificatePem, encodeKeyStore, encodePem, encodeTrustStore } from '@rollcall/x509';
import type { Svid } from '../identities/svid.ts';
import { aliasFiles, isIntactAlias } from '../legacy/token-file-aliases.ts';
import {
  formatFiles,
  type identityFileNames,
  senderFileNames,
  type VersionedToken,
  withdrawnFiles,
} from './file-formats.ts';
import { formatSignOnKeys, listAssignedKeys, listWrittenKeys, SIGN_ON_FILE } from './sign-on-keys.ts';

/** The bytes of each file, by file name. */
export type TokenFileContent = ReadonlyMap<string, Uint8Array>;

/** The rendered files, their digest, and the epoch and revision of the assignment that they come from. */
export interface Projection {
  readonly secret: string;
  readonly epoch: number;
  readonly revision: number;
  /** The version to send. */
  readonly version: number;
  readonly content: TokenFileContent;
  readonly digest: string;
}

/** An operator's template as read from disk. `text` still contains the placeholders. */
export interface FilledTemplate {
  /** Name of the output file. */
  readonly name: string;
  readonly text: string;
}

/**
 * Renders the files for an assignment, including `template` if there is one. With `sendOnly`, the files contain only
 * the token to send.
 *
 * Throws `token_file_value_unusable` if a token is not one word of printable ASCII, and `token_file_template_unusable`
 * if the template cannot be filled in, or lists the accepted tokens despite `sendOnly`.
 */
export function projectAssignment(
  { secret, epoch, revision, accept, refuse = [], send, list, isKey, mayEncrypt = isKey }: Assignment,
  {
    purpose,
    variable,
    service,
    sendOnly,
    run,
  }: Pick<TokenFileConfig, 'purpose' | 'variable' | 'service' | 'sendOnly' | 'run'>,
  template?: FilledTemplate,
): Projection {
  const versionToSend = accept.find(({ version }) => version === send);
  if (versionToSend === undefined) throw new TypeError('token files: the version to send is not accepted');
  const others = accept.filter(({ version }) => version !== send);
  const read = (of: { readonly version: number; readonly value: AssignmentValue }) => readToken(of, purpose);
  const tokens = [read(versionToSend), ...others.map(read)] as const;
  const files = formatFiles({
    secret,
    accept: [...tokens],
    // The wrapper (`rollcall run`) needs disabled versions only to check tokens, or to keep them out of a list of keys.
    disabled: run === 'environment' && !service && !list ? [] : refuse.map(read),
    isForWrapper: run !== undefined,
    mayEncrypt,
    variable,
    list: sendOnly ? undefined : list,
    ...(service === undefined ? {} : { service }),
  });
  // A sender's content changes only with the token to send. A verifier that was declared as a sender by mistake finds
  // no accepted tokens, so it fails when it is set up instead of during a rotation.
  const content = new Map<string, Uint8Array>([...files].filter(([name]) => !sendOnly || senderFileNames.has(name)));
  const logins = (sendOnly ? [tokens[0]] : tokens).map(({ token }) => token);
  for (const [name, text] of formatFieldFiles(logins)) content.set(name, utf8(text));
  if (!sendOnly) for (const [name, bytes] of aliasFiles(tokens)) content.set(name, bytes);
  // The salt does not depend on the host, because several agents may write one store and must produce the same bytes.
  const options = { saltSeed: secret };
  if (sendOnly && template !== undefined && listsAcceptedTokens(template.text)) {
    throw new RollcallError('token_file_template_unusable', {
      cause: '{{accept}} cannot be combined with send_only',
    });
  }
  if (template !== undefined) content.set(template.name, utf8(fillTemplate(template.text, [...tokens], options)));
  return { secret, epoch, revision, version: send, content, digest: contentDigest(content) };
}

/**
 * Renders the directory with which a program verifies the hub's sign-on tokens (JWTs that let a user sign in at this
 * host). `held` is the assignment of the master key. The directory gets none of its secrets.
 */
export function projectSignOn(held: Assignment, host: string, operators: readonly string[]): Projection {
  const { secret, epoch, revision, send: version } = held;
  const content = new Map([
    [SIGN_ON_FILE, formatSignOnKeys(held, host, operators)],
    ['version', utf8(String(version))],
  ]);
  return { secret, epoch, revision, version, content, digest: contentDigest(content) };
}

/** The empty token lists that programs read after the host has lost the secret. */
export const withdrawn = { content: withdrawnFiles, digest: contentDigest(withdrawnFiles) };

/**
 * Returns a digest of the file names and contents, ignoring legacy alias files that are intact. The digest is stored
 * only in the state directory, which contains the tokens anyway.
 */
export function contentDigest(content: TokenFileContent): string {
  const parts = [...content]
    .filter(([name]) => !isIntactAlias(name, content))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, bytes]) => `${name} ${hash('sha256', bytes, 'hex')}\n`);
  return hash('sha256', parts.join(''), 'hex');
}

/**
 * Returns the digests of the tokens or sign-on keys in a directory, starting with the one to send. The list is empty
 * for a service identity.
 */
export function tokenDigests(content: TokenFileContent): readonly string[] {
  const listed = content.get('accept') ?? content.get(VALUE_FILE) ?? content.get('send');
  const tokens =
    decodeUtf8(listed ?? new Uint8Array())?.match(/\S+/g) ?? listWrittenKeys(content).map(({ key }) => key);
  return tokens.map((token) => hash('sha256', token, 'hex'));
}

/**
 * Returns the digests of the tokens that an assignment accepts. Each version of the master key contributes one token
 * for each purpose, and its sign-on key.
 */
export function assignedDigests({ accept }: Assignment): readonly string[] {
  return accept
    .flatMap<Uint8Array | string>(({ value }) =>
      value instanceof SecretBytes
        ? [value.reveal()]
        : [...Object.keys(value.keys).map((of) => encodeKey(value, of) ?? ''), ...listAssignedKeys(value)],
    )
    .map((token) => hash('sha256', token, 'hex'));
}

/**
 * Returns a version's token as text; for the master key, the key derived for `purpose`. Throws
 * `token_file_value_unusable`.
 */
function readToken(
  { version, value }: { readonly version: number; readonly value: AssignmentValue },
  purpose: string | undefined,
): VersionedToken {
  const token = value instanceof SecretBytes ? decodeUtf8(value.reveal()) : encodeKey(value, purpose);
  // A line break in a token would add another accepted token.
  if (token === undefined || !/^[\x21-\x7e]+$/.test(token)) throw new RollcallError('token_file_value_unusable');
  return { version, token };
}

function encodeKey({ keys }: MasterValue, purpose = ''): string | undefined {
  const key = Object.hasOwn(keys, purpose) ? keys[purpose] : undefined;
  return key === undefined ? undefined : encodeBase64url(key.reveal());
}

/** Renders the certificate, key and trust bundle of a service identity, as PEM and PKCS #12. */
export function projectSvid(identity: string, { id, privateKey, chain, bundle, checks }: Svid): Projection {
  const key = encodePem('PRIVATE KEY', privateKey.reveal());
  const certificates = chain.map(encodeCertificatePem).join('');
  const files: Partial<Record<(typeof identityFileNames)[number], Uint8Array>> = {
    'cert.pem': utf8(certificates),
    'key.pem': utf8(key),
    'combined.pem': utf8(certificates + key),
    'bundle.pem': utf8(bundle.map(encodeCertificatePem).join('')),
    'keystore.p12': encodeKeyStore(privateKey.reveal(), chain),
    'truststore.p12': encodeTrustStore(bundle),
    'spiffe-id': utf8(id),
  };
  return unnumbered(identity, new Map([...Object.entries(files), ...(checks?.files ?? [])]));
}

/**
 * Renders the directory of a service identity. If the token file has an `audience`, the directory contains only a JWT
 * and no key, and the result is `undefined` until the hub has issued that JWT.
 */
export function projectIdentity({ secret, audience }: TokenFileConfig, svid: Svid): Projection | undefined {
  if (audience === undefined) return projectSvid(secret, svid);
  const token = svid.jwts?.tokenFor(audience);
  return token === undefined ? undefined : unnumbered(secret, new Map([['jwt', utf8(token)]]));
}

function unnumbered(identity: string, content: TokenFileContent): Projection {
  // Certificates are not numbered. Only a change of the content causes a write.
  return { secret: identity, epoch: 0, revision: 0, version: 1, content, digest: contentDigest(content) };
}
