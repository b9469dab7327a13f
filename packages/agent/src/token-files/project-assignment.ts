/** The content of a token directory: a pure function of assignment and configuration, so the same input gives the same bytes. */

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

/** By file name. */
export type TokenFileContent = ReadonlyMap<string, Uint8Array>;

export interface Projection {
  readonly secret: string;
  readonly epoch: number;
  readonly revision: number;
  /** The version to send. */
  readonly version: number;
  readonly content: TokenFileContent;
  readonly digest: string;
}

export interface FilledTemplate {
  /** Name of the output file. */
  readonly name: string;
  readonly text: string;
}

/** Throws `token_file_value_unusable` if a token is not one word of printable ASCII, or `token_file_template_unusable`. */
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
  const own = accept.find(({ version }) => version === send);
  if (own === undefined) throw new TypeError('token files: the version to send is not accepted');
  const others = accept.filter(({ version }) => version !== send);
  const read = (of: { readonly version: number; readonly value: AssignmentValue }) => readToken(of, purpose);
  const tokens = [read(own), ...others.map(read)] as const;
  const files = formatFiles({
    secret,
    accept: [...tokens],
    // A wrapper needs them only to check tokens, or to keep them out of a list of keys.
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
  // Nothing of this host is in the salt, because several agents may write one store.
  const options = { saltSeed: secret };
  if (sendOnly && template !== undefined && listsAcceptedTokens(template.text)) {
    throw new RollcallError('token_file_template_unusable', {
      cause: '{{accept}} cannot be combined with send_only',
    });
  }
  if (template !== undefined) content.set(template.name, utf8(fillTemplate(template.text, [...tokens], options)));
  return { secret, epoch, revision, version: send, content, digest: contentDigest(content) };
}

/** `held` is the assignment of the master key. The directory gets none of its secrets. */
export function projectSignOn(held: Assignment, host: string, operators: readonly string[]): Projection {
  const { secret, epoch, revision, send: version } = held;
  const content = new Map([
    [SIGN_ON_FILE, formatSignOnKeys(held, host, operators)],
    ['version', utf8(String(version))],
  ]);
  return { secret, epoch, revision, version, content, digest: contentDigest(content) };
}

/** What verifiers read after the host has lost the token. */
export const withdrawn = { content: withdrawnFiles, digest: contentDigest(withdrawnFiles) };

/** Hashes file names and contents. The digest is stored only in the state directory, which has the tokens anyway. */
export function contentDigest(content: TokenFileContent): string {
  const parts = [...content]
    .filter(([name]) => !isIntactAlias(name, content))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, bytes]) => `${name} ${hash('sha256', bytes, 'hex')}\n`);
  return hash('sha256', parts.join(''), 'hex');
}

/** Digests of the tokens or sign-on keys in a directory, starting with the one to send. Identities have none. */
export function tokenDigests(content: TokenFileContent): readonly string[] {
  const listed = content.get('accept') ?? content.get(VALUE_FILE) ?? content.get('send');
  const tokens =
    decodeUtf8(listed ?? new Uint8Array())?.match(/\S+/g) ?? listWrittenKeys(content).map(({ key }) => key);
  return tokens.map((token) => hash('sha256', token, 'hex'));
}

/** Digests of the tokens that an assignment accepts. A key has one token for each purpose, and its sign-on key. */
export function assignedDigests({ accept }: Assignment): readonly string[] {
  return accept
    .flatMap<Uint8Array | string>(({ value }) =>
      value instanceof SecretBytes
        ? [value.reveal()]
        : [...Object.keys(value.keys).map((of) => encodeKey(value, of) ?? ''), ...listAssignedKeys(value)],
    )
    .map((token) => hash('sha256', token, 'hex'));
}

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

/** The content of a token directory for an identity. The same SVID always gives the same bytes. */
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

/** With an audience, the directory has a JWT and no key. `undefined` until the hub has issued that JWT. */
export function projectIdentity({ secret, audience }: TokenFileConfig, svid: Svid): Projection | undefined {
  if (audience === undefined) return projectSvid(secret, svid);
  const token = svid.jwts?.tokenFor(audience);
  return token === undefined ? undefined : unnumbered(secret, new Map([['jwt', utf8(token)]]));
}

function unnumbered(identity: string, content: TokenFileContent): Projection {
  // Certificates are not numbered. Only a change of the content causes a write.
  return { secret: identity, epoch: 0, revision: 0, version: 1, content, digest: contentDigest(content) };
}
