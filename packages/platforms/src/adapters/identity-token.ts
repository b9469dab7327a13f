/** Asks the platform that this machine runs on for a JWT. Requests to metadata services never use a proxy. */

import * as decode from '@rollcall/core/internal/decode';
import { PlatformError } from '../secret-store.ts';
import { serviceReason } from '../service-reason.ts';
import { type Environment, endpointOf, kindOfStatus } from './call-api.ts';
import { HopError, type OutboundInit, outboundFetch } from './outbound.ts';

const METADATA_URL = 'http://169.254.169.254';
const TIMEOUT_MS = 10_000;
const MAX_BYTES = 65_536;

type Ask = (url: string, init: OutboundInit) => Promise<string>;
type Source = (audience: string, environment: Environment, ask: Ask, signal?: AbortSignal) => Promise<string>;

/** The variables that override an address are those of each platform's own SDK. */
const sources: Readonly<Record<'google' | 'aws' | 'azure' | 'github', Source>> = {
  google(audience, { GCE_METADATA_HOST }, ask) {
    const base = endpointOf('GCE_METADATA_HOST', `http://${GCE_METADATA_HOST || 'metadata.google.internal'}`);
    const query = new URLSearchParams({ audience, format: 'full' }).toString();
    const headers = { 'metadata-flavor': 'Google' };
    return ask(`${base}/computeMetadata/v1/instance/service-accounts/default/identity?${query}`, { headers });
  },

  async aws(audience, environment, _ask, signal) {
    const { fetchAwsIdentityToken } = await import('./aws-identity-token.ts');
    return fetchAwsIdentityToken(audience, environment, signal);
  },

  async azure(resource, { AZURE_POD_IDENTITY_AUTHORITY_HOST, AZURE_CLIENT_ID }, ask) {
    const base = endpointOf('AZURE_POD_IDENTITY_AUTHORITY_HOST', AZURE_POD_IDENTITY_AUTHORITY_HOST || METADATA_URL);
    const query = new URLSearchParams({
      'api-version': '2018-02-01',
      resource,
      ...(AZURE_CLIENT_ID ? { client_id: AZURE_CLIENT_ID } : {}),
    }).toString();
    return readField(
      await ask(`${base}/metadata/identity/oauth2/token?${query}`, { headers: { metadata: 'true' } }),
      'access_token',
    );
  },

  async github(audience, { ACTIONS_ID_TOKEN_REQUEST_URL = '', ACTIONS_ID_TOKEN_REQUEST_TOKEN: token }, ask) {
    const url = URL.parse(ACTIONS_ID_TOKEN_REQUEST_URL);
    if (url === null || !token)
      throw new PlatformError('misconfigured', 'start the agent in a job that has the permission `id-token: write`');
    url.searchParams.set('audience', audience);
    return readField(await ask(url.href, { headers: { authorization: `Bearer ${token}` } }), 'value');
  },
};

/** Rejects with a `PlatformError`. The caller checks that the text is a JWT. */
export function fetchIdentityToken(
  platform: keyof typeof sources,
  audience: string,
  environment: Environment,
  signal?: AbortSignal,
): Promise<string> {
  const ask: Ask = async (url, init) => {
    const { host } = new URL(url);
    const limited = { ...init, timeoutMs: TIMEOUT_MS, maxBytes: MAX_BYTES, signal: signal ?? null };
    const response = await outboundFetch(url, limited).catch((error: unknown) => {
      const { code, name } = error as NodeJS.ErrnoException;
      throw new PlatformError(
        'unreachable',
        `cannot reach ${host}: ${error instanceof HopError ? error.message : (code ?? name)}`,
      );
    });
    const text = await response.text();
    if (response.ok) return text;
    // Azure explains its refusals in these fields. The requests of other platforms may carry a credential.
    const fields = platform === 'azure' ? ['error', 'error_description'] : [];
    const reason = serviceReason(fields.map((name) => readField(text, name)).join(' '), []);
    throw new PlatformError(kindOfStatus(response.status), `${host} answered ${response.status} ${reason}`.trim());
  };
  return sources[platform](audience, environment, ask, signal);
}

function readField(json: string, name: string): string {
  const value = decode.foreignObject(json)?.[name];
  return typeof value === 'string' ? value : '';
}
