/**
 * The flags of `rollcall pool add` and `pool set` that define a pool's JWT rule. A pool is a named group of hosts. Its
 * rule lets a host join with a JWT from its platform, such as Kubernetes, if the JWT has the required issuer, audience
 * and claims. `--issuer` here is the issuer of those JWTs.
 */
import { type Platform, platforms, presets } from '@rollcall/core/jwt';
import { limits } from '@rollcall/core/limits';
import { JWKS_MAX_BYTES, type JwtRule } from '@rollcall/protocol';
import { readPlainText } from '../../input/input-file.ts';
import { usageError } from '../../usage-error.ts';
import type { Context, VerbOptions } from '../../verb.ts';

export interface JwtOptions {
  readonly platform?: Platform;
  readonly issuer?: string;
  readonly audience?: string;
  readonly claim?: readonly string[];
  readonly serviceAccount?: string;
  readonly perNode?: boolean;
  readonly instanceClaim?: readonly string[];
  readonly jwksFile?: string;
  readonly jwksUrl?: string;
  readonly issuerCaFile?: string;
}

export const jwtOptions: readonly VerbOptions[] = [
  { flags: '--platform <name>', description: 'let hosts join with a JWT from this platform', choices: platforms },
  { flags: '--issuer <url>', description: 'issuer of the JWTs' },
  { flags: '--audience <text>', description: 'required audience (default: rollcall:TRUST_DOMAIN)' },
  { flags: '--claim <name=value...>', description: 'required claims; * matches any text' },
  { flags: '--service-account <ns:name>', description: 'required Kubernetes service account' },
  { flags: '--per-node', description: 'register one host for each Kubernetes node, instead of one for each pod' },
  { flags: '--instance-claim <name...>', description: 'claims that identify a machine (default: by platform, or sub)' },
  { flags: '--jwks-file <file>', description: 'public keys of an issuer that the hub cannot reach' },
  {
    flags: '--jwks-url <url>',
    description: 'URL from which the hub fetches the issuer’s public keys (default: OpenID discovery)',
  },
  { flags: '--issuer-ca-file <file>', description: 'CA certificates to trust when fetching the issuer’s public keys' },
];

/**
 * Returns the JWT rule that results from applying the flags to `current`, the pool's existing rule, or `undefined` if
 * none of the flags is given. Each flag changes only its own part of the rule, except that a different `--platform`
 * starts from that platform's preset. Throws `usage` if the rule has no issuer, or if a flag is malformed or does not
 * apply to the platform.
 */
export async function readJwtRule(
  context: Pick<Context, 'io'>,
  options: JwtOptions,
  current?: JwtRule | null,
): Promise<JwtRule | undefined> {
  const { audience, claim, serviceAccount, perNode, instanceClaim, jwksFile, jwksUrl, issuerCaFile } = options;
  const given = [options.platform, options.issuer, audience, claim, serviceAccount, perNode, instanceClaim];
  if ([...given, jwksFile, jwksUrl, issuerCaFile].every((value) => value === undefined)) return undefined;
  const platform = options.platform ?? current?.platform;
  const {
    jwks: _jwks,
    jwksUrl: _jwksUrl,
    issuerCa: _issuerCa,
    ...kept
  }: Partial<JwtRule> = (platform === current?.platform && current) || {};
  const preset = platform && presets[platform];
  const issuer = options.issuer ?? kept.issuer ?? preset?.issuer;
  if (issuer === undefined)
    throw usageError('the JWT rule needs an issuer', 'Pass --issuer with the `iss` claim of the JWTs.');
  if (platform !== 'kubernetes' && (serviceAccount !== undefined || perNode === true))
    throw usageError('--service-account and --per-node need --platform kubernetes');
  const givenInstanceClaims = instanceClaim ?? (perNode === true ? ['node', 'node_uid'] : undefined);
  return {
    ...kept,
    ...(platform === undefined ? {} : { platform }),
    issuer,
    ...(audience === undefined ? {} : { audience }),
    claims: mergeClaims(kept.claims ?? [], [...(claim ?? []), ...subjectOf(serviceAccount)]),
    instanceClaims: [...(givenInstanceClaims ?? kept.instanceClaims ?? preset?.instanceClaims ?? ['sub'])],
    // Keep the source of public keys only for the same issuer, so that one issuer's keys never validate another's JWTs.
    ...(await readKeySource(context, options, issuer === current?.issuer ? current : {})),
  };
}

type KeySource = Pick<JwtRule, 'jwks' | 'jwksUrl' | 'issuerCa'>;

/**
 * Returns where the hub gets the issuer's public keys. `--jwks-file` discards the current URL and CA certificates, and
 * `--jwks-url` or `--issuer-ca-file` discards the currently stored keys.
 */
async function readKeySource(
  context: Pick<Context, 'io'>,
  options: JwtOptions,
  current: KeySource,
): Promise<KeySource> {
  const { jwksFile, issuerCaFile } = options;
  const kept = jwksFile === undefined ? current : {};
  const keptJwks = (options.jwksUrl ?? issuerCaFile) === undefined ? kept.jwks : undefined;
  const jwks = jwksFile === undefined ? keptJwks : await readPlainText(context, jwksFile, JWKS_MAX_BYTES);
  const jwksUrl = options.jwksUrl ?? kept.jwksUrl;
  const issuerCa =
    issuerCaFile === undefined
      ? kept.issuerCa
      : await readPlainText(context, issuerCaFile, limits.authorityChainMaxBytes);
  return {
    ...(jwks === undefined ? {} : { jwks }),
    ...(jwksUrl === undefined ? {} : { jwksUrl }),
    ...(issuerCa === undefined ? {} : { issuerCa }),
  };
}

/** Converts `--service-account` to the equivalent `--claim` argument for `sub`. */
function subjectOf(serviceAccount: string | undefined): string[] {
  if (serviceAccount === undefined) return [];
  if (!/^[^:/\s]+[:/][^:/\s]+$/.test(serviceAccount)) throw usageError('--service-account must be NAMESPACE:NAME');
  return [`sub=system:serviceaccount:${serviceAccount.replace('/', ':')}`];
}

/**
 * Applies `--claim` arguments to the current claims. `NAME=VALUE` replaces the values of that claim, and repeating a
 * name allows several values. `NAME-` removes the claim, as in `kubectl label`.
 */
function mergeClaims(current: JwtRule['claims'], given: readonly string[]): JwtRule['claims'] {
  const changed = new Map<string, string[]>();
  for (const text of given) {
    const [, claim, value] = /^([^=]+)(?:=(.+)|-)$/s.exec(text) ?? [];
    // An empty value is rejected too, because it usually comes from an unset shell variable.
    if (claim === undefined) throw usageError('--claim must be NAME=VALUE, or NAME- to remove a claim');
    changed.set(claim, value === undefined ? [] : [...(changed.get(claim) ?? []), value]);
  }
  const added = [...changed].flatMap(([claim, values]) => (values.length === 0 ? [] : [{ claim, values }]));
  return [...current.filter(({ claim }) => !changed.has(claim)), ...added];
}
