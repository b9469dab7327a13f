/** Settings of token files for sending and checking JWT-SVIDs. */
import { isHostId, isServiceIdentity } from '@rollcall/core/keys';
import { isAudience } from '../keys/audience.ts';
import type { ConfigKind } from './config-kinds.ts';

const audience: ConfigKind<string> = {
  parse: (value) => (isAudience(value) ? value : undefined),
  accepts: 'must be 1 to 255 printable ASCII characters without spaces',
};

const callers: ConfigKind<readonly string[]> = {
  parse: (value) => (Array.isArray(value) && value.length > 0 && value.every(isCaller) ? value : undefined),
  isAbsentIfEmpty: true,
  accepts: 'must be a list of /service/NAME, /host/HOST/caller or /host/*/caller',
};

function isCaller(value: unknown): value is string {
  const host = typeof value === 'string' ? /^\/host\/(.+)\/caller$/.exec(value)?.[1] : undefined;
  return isServiceIdentity(value) || host === '*' || isHostId(host);
}

export const jwtTable = {
  audience: {
    key: 'audience',
    kind: audience,
    about:
      'With `identity`: write a JWT-SVID for this audience instead of the certificate. With allowed_identities: the audience that the JWT-SVID of a caller must have.',
    example: 'billing',
    isAlternative: true,
  },
  allowedIdentities: {
    key: 'allowed_identities',
    kind: callers,
    about:
      'Identities whose JWT-SVID the agent accepts in place of the shared token, when the program asks it to verify a token (the check call); none by default.',
    example: '[/service/control-plane, /host/web-1/caller]',
    isAlternative: true,
  },
} as const;

export interface JwtConfig {
  readonly audience?: string;
  readonly allowedIdentities?: readonly string[];
}

type Item = { readonly [Name in keyof JwtConfig | 'identity' | 'probeUrl' | 'probeCommand']?: unknown };

export function problemsOfJwt(item: Item): readonly { readonly name: keyof JwtConfig; readonly problem: string }[] {
  if (item.allowedIdentities !== undefined) {
    const isComplete = item.audience !== undefined && (item.probeUrl ?? item.probeCommand) !== undefined;
    return isComplete ? [] : [{ name: 'allowedIdentities', problem: 'needs audience, and probe_url or probe_command' }];
  }
  if (item.audience === undefined || (item.identity !== undefined && item.identity !== '/listener')) return [];
  return [{ name: 'audience', problem: 'needs allowed_identities, or an identity other than listener' }];
}

export function jwtOf(item: JwtConfig): JwtConfig {
  return {
    ...(item.audience === undefined ? {} : { audience: item.audience }),
    ...(item.allowedIdentities === undefined ? {} : { allowedIdentities: item.allowedIdentities }),
  };
}
