/** Stand-ins for the endpoints at which platforms issue JWTs. Each sends only claims that its cited pages name. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';

/** The client ids of two registered applications, by the version of their tokens, and the identity of the VM. */
export const azure = {
  tenant: 'aaaaaaaa-0000-4000-8000-000000000000',
  v1: 'bbbbbbbb-0000-4000-8000-000000000001',
  v2: 'bbbbbbbb-0000-4000-8000-000000000002',
  oid: 'cccccccc-0000-4000-8000-000000000000',
} as const;

type Answer = readonly [status: number, body: string | object];

interface Call {
  readonly headers: IncomingHttpHeaders;
  /** The form of a POST, or else the query. */
  readonly given: URLSearchParams;
  readonly sign: (claims: object, header?: { readonly alg: string }) => string;
}

const endpoints: Readonly<Record<string, (call: Call) => Answer>> = {
  'GET /computeMetadata/v1/instance/service-accounts/default/identity': asGoogle,
  'GET /metadata/identity/oauth2/token': asAzure,
  'GET /idtoken': asGitHub,
  'POST /': asSts,
  // An EC2 instance that requires IMDSv2.
  'PUT /latest/api/token': ({ headers }) =>
    'x-aws-ec2-metadata-token-ttl-seconds' in headers ? [200, 'session'] : [400, ''],
  'GET /latest/meta-data/placement/region': ({ headers }) =>
    headers['x-aws-ec2-metadata-token'] === 'session' ? [200, 'eu-west-1'] : [401, ''],
};

export function answerAsPlatform({ method, url, headers }: IncomingMessage, body: string, sign: Call['sign']): Answer {
  const { pathname, search } = new URL(url ?? '', 'http://127.0.0.1');
  const given = new URLSearchParams(method === 'POST' ? body : search);
  return endpoints[`${method} ${pathname}`]?.({ headers, given, sign }) ?? [404, ''];
}

/** Only the full format names the VM: https://docs.cloud.google.com/compute/docs/instances/verifying-instance-identity */
function asGoogle({ headers, given, sign }: Call): Answer {
  if (headers['metadata-flavor'] !== 'Google') return [403, ''];
  if (!given.get('audience')) return [400, ''];
  const compute_engine = {
    project_id: 'shop',
    zone: 'us-west1-a',
    instance_id: '152986662232938449',
    instance_name: 'vm-1',
  };
  const full = given.get('format') === 'full' && { google: { compute_engine } };
  return [200, sign({ iss: 'https://accounts.google.com', aud: given.get('audience'), sub: '1', ...full })];
}

/**
 * In https://github.com/MicrosoftDocs/entra-docs, docs/identity/managed-identities-azure-resources/how-to-use-vm-token.md has the
 * request and the errors, and docs/identity-platform/access-token-claims-reference.md has the claims of both versions.
 * A tenant's own application gets no `xms_mirid`: https://github.com/hashicorp/vault-plugin-auth-azure/issues/237
 */
function asAzure({ headers, given, sign }: Call): Answer {
  if (headers['metadata'] !== 'true') return [400, { error: 'bad_request_102' }];
  const resource = given.get('resource');
  if (!resource || (given.get('api-version') ?? '') < '2018-02-01') return [400, { error: 'invalid_request' }];
  const { tenant, v1, v2, oid } = azure;
  const client = resource.replace('api://', '');
  if (client !== v1 && client !== v2)
    return [
      400,
      { error: 'invalid_resource', error_description: `AADSTS50001: no application ${resource} in the tenant` },
    ];
  const ofVersion =
    client === v1
      ? { ver: '1.0', iss: `https://sts.windows.net/${tenant}/`, aud: resource }
      : { ver: '2.0', iss: `https://login.microsoftonline.com/${tenant}/v2.0`, aud: client };
  return [
    200,
    { access_token: sign({ ...ofVersion, tid: tenant, oid, sub: oid, roles: ['web'] }), token_type: 'Bearer' },
  ];
}

/** https://docs.github.com/en/actions/reference/security/oidc */
function asGitHub({ headers, given, sign }: Call): Answer {
  if (headers.authorization !== 'Bearer job-token') return [401, ''];
  if (!given.has('api-version')) return [400, ''];
  const job = { repository_id: '74', run_id: '9001', run_attempt: '1', check_run_id: '5' };
  return [
    200,
    { value: sign({ iss: 'https://token.actions.githubusercontent.com', aud: given.get('audience'), ...job }) },
  ];
}

/**
 * The role's policy demands ES384 and at most 300 seconds. This checks the scope of the request's signature, but not its value.
 * Request: https://docs.aws.amazon.com/STS/latest/APIReference/API_GetWebIdentityToken.html
 * Claims: https://docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_providers_outbound_token_claims.html
 */
function asSts({ headers, given, sign }: Call): Answer {
  const refuse = (status: number, code: string): Answer => [
    status,
    `<ErrorResponse><Error><Code>${code}</Code></Error></ErrorResponse>`,
  ];
  const aud = given.get('Audience.member.1');
  const seconds = Number(given.get('DurationSeconds') ?? Number.NaN);
  if (!/^AWS4-HMAC-SHA256 Credential=dummy\/\d+\/eu-west-1\/sts\//.test(headers.authorization ?? ''))
    return refuse(403, 'SignatureDoesNotMatch');
  if (given.get('Action') !== 'GetWebIdentityToken') return refuse(400, 'InvalidAction');
  if (!aud || seconds < 60 || seconds > 3_600) return refuse(400, 'ValidationError');
  if (given.get('SigningAlgorithm') !== 'ES384' || !(seconds <= 300)) return refuse(403, 'AccessDenied');
  const claims = {
    aud,
    sub: 'arn:aws:iam::1:role/web',
    exp: Math.floor(Date.now() / 1_000) + seconds,
    'https://sts.amazonaws.com/': { ec2_source_instance_arn: 'arn:aws:ec2:eu-west-1:1:instance/i-0abc' },
  };
  const token = `<WebIdentityToken>${sign(claims, { alg: 'ES384' })}</WebIdentityToken>`;
  return [
    200,
    `<GetWebIdentityTokenResponse><GetWebIdentityTokenResult>${token}</GetWebIdentityTokenResult></GetWebIdentityTokenResponse>`,
  ];
}
