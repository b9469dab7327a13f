import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { IncomingHttpHeaders } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { KMSClient, ListKeysCommand } from '@aws-sdk/client-kms';
import { AwsV4Signer } from 'aws4fetch';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { scratchDirectory, scratchServer } from '../../../../tests/contracts/scratch.ts';
import { openKmsKey } from '../kms/open-kms-key.ts';
import { openAwsStore } from '../stores/aws/driver.ts';
import { aws } from '../stores/aws/provider.ts';
import { createAwsClient, findAwsCredentials } from './aws.ts';
import { fetchAwsIdentityToken } from './aws-identity-token.ts';
import { connectAws } from './aws-service.ts';
import { isolateFromClouds } from './cloud.fixture.ts';

type Reply = readonly [status: number, body: object | string, headers?: Record<string, string>] | 'reset';

let replies: Reply[];
let seen: { headers: IncomingHttpHeaders; body: string }[];
const url = await scratchServer((request, response) => {
  void text(request).then((body) => {
    seen.push({ headers: request.headers, body });
    const reply: Reply = replies.shift() ?? [200, {}];
    if (reply === 'reset') return response.destroy();
    const [status, answer, headers] = reply;
    return response.writeHead(status, headers).end(typeof answer === 'string' ? answer : JSON.stringify(answer));
  });
});
const write = isolateFromClouds(scratchDirectory(), url);
beforeEach(() => {
  [replies, seen] = [[], []];
});

const KEYS = { AWS_ACCESS_KEY_ID: 'dummy', AWS_SECRET_ACCESS_KEY: 'dummy' };
const NO_KEYS = { AWS_ACCESS_KEY_ID: '' };
const { signal } = new AbortController();
const env = (more = {}) => ({ ...KEYS, AWS_ENDPOINT_URL: url, AWS_REGION: 'eu-west-1', ...more });
const list = (environment = env()) => createAwsClient('kms', environment).call('ListKeys', {});
const signer = () => seen.at(-1)?.headers.authorization;
const saying = (kind: string, words: string) => ({ kind, message: expect.stringContaining(words) });
const stsError = (status: number, code: string, message = ''): Reply => [
  status,
  `<ErrorResponse><Error><Code>${code}</Code><Message>${message}</Message></Error></ErrorResponse>`,
];

describe('a call', () => {
  it.each(['kms', 'secretsmanager'] as const)('passes any action of %s as signed JSON', async (service) => {
    const json = { Plaintext: 'AAEC', CreationDate: 1.5, Tags: [{ Unknown: 'é' }] };
    replies = [[200, json]];
    expect(await createAwsClient(service, env()).call('FutureAction', json)).toEqual(json);
    const headers = seen[0]?.headers ?? {};
    const body = seen[0]?.body ?? '';
    expect([headers['x-amz-target'], JSON.parse(body)]).toEqual([expect.stringMatching(/\.FutureAction$/), json]);
    const names = /SignedHeaders=([^,]+)/.exec(signer() ?? '')?.[1]?.split(';') ?? [];
    const independent = new AwsV4Signer({
      url,
      body,
      service,
      region: 'eu-west-1',
      accessKeyId: 'dummy',
      secretAccessKey: 'dummy',
      allHeaders: true,
      headers: Object.fromEntries(names.map((name) => [name, String(headers[name])])),
      datetime: String(headers['x-amz-date']),
    });
    expect(signer()).toBe(await independent.authHeader());
  });

  it.for<{ fault: Reply }>([
    { fault: [500, { __type: 'KMSInternalException' }] },
    { fault: [502, '<html>'] },
    { fault: 'reset' },
  ])('is repeated after $fault only if it is harmless', async ({ fault }) => {
    replies = [fault, fault, [200, { Plaintext: 'AQ==' }]];
    await expect(createAwsClient('kms', env()).call('CreateKey', {})).rejects.toMatchObject({ kind: 'unreachable' });
    expect([...(await openKmsKey('awskms://alias/kek', env()).decrypt('AQ=='))]).toEqual([1]);
  });

  it('is signed again with the time of AWS', async () => {
    replies = [[400, { __type: 'InvalidSignatureException' }, { date: 'Sat, 15 Jun 2019 12:00:00 GMT' }]];
    await list();
    expect(signer()).toContain('/20190615/');
  });

  it('fails without quoting the value or a foreign answer', async () => {
    replies = [
      [400, { __type: 'ValidationException', message: 'prod/payments has a-secret-value' }],
      [200, 'a-secret-value'],
    ];
    const put = () =>
      openAwsStore('prod/payments', env()).write(new Map([['', Buffer.from('a-secret-value')]]), undefined, signal);
    await expect(put()).rejects.toMatchObject(saying('refused', 'prod/payments has [redacted]'));
    await expect(put()).rejects.toMatchObject({ kind: 'refused', message: expect.not.stringContaining('a-secret') });
  });
});

describe('the endpoint', () => {
  it.each([
    ['kms.eusc-de-east-1.amazonaws.eu', { AWS_REGION: 'eusc-de-east-1' }],
    ['kms.cn-north-1.amazonaws.com.cn', { AWS_REGION: 'cn-north-1' }],
    ['kms-fips.eu-west-1.amazonaws.com', { AWS_USE_FIPS_ENDPOINT: 'true' }],
    ['kms.eu-west-1.api.aws', { AWS_CONFIG_FILE: write('[default]\nuse_dualstack_endpoint = true') }],
    ['127.0.0.1', { AWS_USE_FIPS_ENDPOINT: 'true', AWS_ENDPOINT_URL_KMS: url }],
  ])('can be %s', async (hostname, more) => {
    const handle = vi.fn(async (_request: object) => ({ response: { statusCode: 200, headers: {} } }));
    class Offline extends KMSClient {
      constructor(config: object) {
        super({ ...config, requestHandler: { handle } as never });
      }
    }
    await connectAws('kms', Offline, env({ AWS_ENDPOINT_URL: '', ...more }))('ListKeys', new ListKeysCommand());
    expect(handle.mock.lastCall?.[0]).toMatchObject({ hostname });
  });

  it('may have a CA from AWS_CA_BUNDLE', async () => {
    const key = write('');
    const args = 'req -x509 -newkey ed25519 -nodes -subj /CN=kms -addext subjectAltName=IP:127.0.0.1 -keyout';
    const cert = execFileSync('openssl', [...args.split(' '), key], { stdio: 'pipe' });
    const server = createServer({ cert, key: readFileSync(key) }, (_, response) => response.end('{}'));
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const AWS_ENDPOINT_URL = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const trusting = (AWS_CA_BUNDLE: string) => list(env({ AWS_ENDPOINT_URL, AWS_CA_BUNDLE }));
    expect(await trusting(write(cert))).toEqual({});
    await expect(trusting('')).rejects.toMatchObject(saying('unreachable', 'SELF_SIGNED'));
    await expect(trusting(`${key}.absent`)).rejects.toMatchObject(saying('misconfigured', 'AWS_CA_BUNDLE'));
  });
});

describe('the region', () => {
  it('comes from the environment, the profile or EC2', async () => {
    const profile = { AWS_PROFILE: 'ops', AWS_CONFIG_FILE: write('\ufeff[profile ops]\r\nregion = sa-east-1\r\n') };
    await list(env(profile));
    expect(signer()).toContain('/eu-west-1/');
    await list(env({ ...profile, AWS_REGION: '' }));
    expect(signer()).toContain('/sa-east-1/');
    replies = [
      [200, 'session'],
      [200, 'ap-south-1'],
    ];
    await expect(list(env({ AWS_REGION: '' }))).rejects.toMatchObject(saying('misconfigured', 'AWS_REGION'));
    await list(env({ AWS_REGION: '', AWS_EC2_METADATA_DISABLED: 'false', AWS_EC2_METADATA_SERVICE_ENDPOINT: url }));
    expect(seen.at(-2)?.headers['x-aws-ec2-metadata-token']).toBe('session');
    expect(signer()).toContain('/ap-south-1/');
  });

  it('can be in the URI of a key, if its ARN agrees', async () => {
    const arn = '/arn:aws:kms:us-west-2:123456789012:key/k';
    const decrypt = async (key: string) => openKmsKey(`awskms://${key}`, env()).decrypt('AQ==');
    for (const key of ['alias/k?region=us-west-2', arn, `${arn}?region=us-west-2`]) {
      replies = [[200, { Plaintext: 'AQ==' }]];
      await decrypt(key);
      expect(signer()).toContain('/us-west-2/');
    }
    for (const key of [`${arn}?region=us-east-1`, 'alias/k?region=', 'alias/k?region=a.b', 'alias/k?profile=p'])
      await expect(decrypt(key)).rejects.toMatchObject({ code: 'kms_uri_invalid' });
  });
});

describe('credentials', () => {
  it('are shared by the services, and read again when AWS refuses them', async () => {
    const keys = (id: string) => `[default]\naws_access_key_id=${id}\naws_secret_access_key=dummy`;
    const file = write(keys('OLD'));
    const environment = env({ ...NO_KEYS, AWS_SHARED_CREDENTIALS_FILE: file });
    await list(environment);
    writeFileSync(file, keys('NEW'));
    await createAwsClient('secretsmanager', environment).call('ListSecrets', {});
    expect(signer()).toContain('=OLD/');
    replies = [[400, { __type: 'ExpiredTokenException' }]];
    await list(environment);
    expect(signer()).toContain('=NEW/');
    expect(await findAwsCredentials(environment)()).toMatchObject({ accessKeyId: 'NEW' });
  });

  const role = `[profile ops]\nrole_arn=arn:aws:iam::123456789012:role/r\nweb_identity_token_file=${write('secret-identity')}`;
  const withProfile = (config: string) => list(env({ ...NO_KEYS, AWS_PROFILE: 'ops', AWS_CONFIG_FILE: write(config) }));

  it('come from STS for a web identity', async () => {
    const keys = '<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>dummy</SecretAccessKey>';
    const name = 'AssumeRoleWithWebIdentity';
    replies = [
      [200, `<${name}Response><${name}Result><Credentials>${keys}</Credentials></${name}Result></${name}Response>`],
    ];
    await withProfile(role);
    expect(signer()).toContain('=ROLE/');
  });

  it.each<[string, string, string, Reply?]>([
    ['misconfigured', 'check AWS_PROFILE', '[profile other]\nregion=eu-west-1'],
    ['misconfigured', 'no such file', `${role}.absent`],
    ['denied', 'and the instance role provide none', '[profile ops]\nregion=eu-west-1'],
    ['denied', 'credential_process', '[profile ops]\ncredential_process=echo secret-identity >&2 && false'],
    [
      'denied',
      'aws sso login',
      `[profile ops]\nsso_account_id=1\nsso_role_name=r\nsso_region=eu-west-1\nsso_start_url=${url}`,
    ],
    [
      'denied',
      'AccessDenied: [redacted] is untrusted',
      role,
      stsError(403, 'AccessDenied', 'secret-identity is untrusted'),
    ],
    ['denied', 'answered NotFound', role, [404, '']],
    ['unreachable', 'ECONNRESET', role, 'reset'],
  ])('fail as %s with "%s"', async (kind, words, config, reply = 'reset') => {
    replies = Array.from({ length: 10 }, () => reply);
    const error = await withProfile(config).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ ...saying(kind, words), permission: undefined });
    expect(String(error)).not.toContain('secret-identity');
  });

  it("of a container reach a background agent, unlike the operator's keys", () => {
    const inherited = ['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', 'AWS_CONTAINER_CREDENTIALS_FULL_URI', 'AWS_CA_BUNDLE'];
    expect([...inherited, ...Object.keys(KEYS)].filter((name) => aws.variables?.test(name))).toEqual(inherited);
  });
});

it('asks for a JWT with the other algorithm if a policy denies the first', async () => {
  const result = '<GetWebIdentityTokenResult><WebIdentityToken>jwt</WebIdentityToken></GetWebIdentityTokenResult>';
  replies = [
    stsError(403, 'AccessDenied'),
    [200, `<GetWebIdentityTokenResponse>${result}</GetWebIdentityTokenResponse>`],
  ];
  expect(await fetchAwsIdentityToken('hub', env())).toBe('jwt');
  expect(seen.map(({ body }) => Object.fromEntries(new URLSearchParams(body)))).toMatchObject([
    { SigningAlgorithm: 'RS256', DurationSeconds: '300', 'Audience.member.1': 'hub' },
    { SigningAlgorithm: 'ES384', DurationSeconds: '300' },
  ]);
});

it('names a missing permission, and never calls an untried write allowed', async () => {
  const check = () => openAwsStore('app', env()).checkAccess({ isEmpty: true, retiresVersions: true }, signal);
  const denial = (message: string): Reply => [400, { __type: 'AccessDeniedException', message }];
  replies = [[400, { __type: 'ResourceNotFoundException' }], denial(''), denial('Access to KMS is not allowed')];
  expect((await check()).map(({ result }) => result)).toEqual(['allowed', 'unchecked', 'unchecked', 'unchecked']);
  expect((await check())[0]).toMatchObject({ permission: 'secretsmanager:GetSecretValue', result: 'denied' });
  expect((await check())[0]).toMatchObject({ permission: 'kms:Decrypt', result: 'denied' });
  replies = [[400, { __type: 'UnrecognizedClientException' }], denial('')];
  await expect(check()).rejects.toMatchObject({ kind: 'denied', permission: undefined });
  await expect(openKmsKey('awskms://k', env()).sign(Buffer.alloc(1), 'sha256')).rejects.toMatchObject({
    cause: { permission: 'kms:Sign' },
  });
});
