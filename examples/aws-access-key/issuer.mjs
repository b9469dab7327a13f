#!/usr/bin/env node
/**
 * An issuer for the access keys of one IAM user: `issuer.mjs USER`. The contract is in docs/reference/issuers.md.
 *
 * Copy this file, and run `npm install aws4fetch @aws-sdk/credential-provider-node` beside it. It finds its own
 * credentials like the AWS CLI. They need iam:ListAccessKeys, CreateAccessKey, UpdateAccessKey, DeleteAccessKey and
 * GetAccessKeyLastUsed on that user, and must belong to another user or role.
 *
 * Create no keys for that user yourself: a rotation deletes an unused key from the 15 minutes before it.
 */
import { json } from 'node:stream/consumers';
import { AwsClient } from 'aws4fetch';

/** IAM can take hours to show a use. */
const USAGE_DELAY_SECONDS = Number(process.env.USAGE_DELAY_SECONDS ?? 4 * 3_600);
/** AWS refuses requests from a clock that is further off. */
const CLOCK_SKEW_MS = 15 * 60_000;
const API_VERSIONS = { iam: '2010-05-08', sts: '2011-06-15' };

const [UserName] = process.argv.slice(2);
const { action, credential, since, known } = await json(process.stdin);
const ID = /access_?key_?id$/i;
const SECRET = /secret_?access_?key$/i;
/** The key is the output of `aws iam create-access-key`, or has the names of AWS's variables in either case. */
const fieldsOf = (key) => key.AccessKey ?? key;
const nameOf = (form) => Object.keys(fieldsOf(credential)).find((name) => form.test(name));
const read = (key, form) => fieldsOf(key)[nameOf(form)];
const AccessKeyId = read(credential, ID);

const actions = {
  async create() {
    for (const { id } of await findLeftOver(await listKeys(), Date.parse(since)))
      await iam('DeleteAccessKey', { UserName, AccessKeyId: id });
    const key = await iam('CreateAccessKey', { UserName });
    const fields = fieldsOf(credential);
    fields[nameOf(ID)] = textOf(key, 'AccessKeyId');
    fields[nameOf(SECRET)] = textOf(key, 'SecretAccessKey');
    if (fields.CreateDate) fields.CreateDate = textOf(key, 'CreateDate');
    return { credential };
  },

  async test() {
    const keys = { accessKeyId: AccessKeyId, secretAccessKey: read(credential, SECRET) };
    const identity = await call('sts', keys, 'GetCallerIdentity').catch(
      allow('InvalidClientTokenId', 'SignatureDoesNotMatch'),
    );
    if (identity && !textOf(identity, 'Arn').endsWith(`/${UserName}`))
      throw new Error(`the key is not one of ${UserName}`);
    return { accepted: identity !== undefined, supports: ['check', 'list'] };
  },

  async check() {
    // A rotation destroys the disabled version before it creates a key.
    await findLeftOver(
      (await listKeys()).filter(({ isActive }) => isActive),
      Date.now(),
    );
  },

  async list() {
    const active = (await listKeys()).filter(({ isActive }) => isActive);
    return { credentials: active.map(({ id }) => ({ id, known: known.some((one) => read(one, ID) === id) })) };
  },

  async usage() {
    // Someone may have deleted a disabled key.
    const exists = (await iam('ListAccessKeys', { UserName })).includes(`>${AccessKeyId}<`);
    return { coverage: 'all', delaySeconds: USAGE_DELAY_SECONDS, uses: exists ? await usesOf(AccessKeyId) : [] };
  },

  async enable() {
    await iam('UpdateAccessKey', { UserName, AccessKeyId, Status: 'Active' });
  },

  async disable() {
    await iam('UpdateAccessKey', { UserName, AccessKeyId, Status: 'Inactive' }).catch(allow('NoSuchEntity'));
  },

  async destroy() {
    await iam('DeleteAccessKey', { UserName, AccessKeyId }).catch(allow('NoSuchEntity'));
  },
};

try {
  if (!UserName || !AccessKeyId)
    throw new Error('the command needs an IAM user, and the secret needs aws_access_key_id');
  process.stdout.write(JSON.stringify((await actions[action]()) ?? {}));
} catch (error) {
  process.stdout.write(JSON.stringify({ error: error.cause?.message ?? error.message }));
  process.exitCode = 1;
}

async function listKeys() {
  const members = (await iam('ListAccessKeys', { UserName })).split('<member>').slice(1);
  return members.map((key) => ({
    id: textOf(key, 'AccessKeyId'),
    isActive: textOf(key, 'Status') === 'Active',
    createdMs: Date.parse(textOf(key, 'CreateDate')),
  }));
}

/** AWS shows a secret only once. A key from an interrupted attempt is therefore useless, and takes the second place. */
async function findLeftOver(keys, sinceMs) {
  const others = keys.filter(({ id }) => id !== AccessKeyId);
  for (const { id, createdMs } of others) {
    if (!(createdMs >= sinceMs - CLOCK_SKEW_MS) || (await usesOf(id)).length > 0)
      throw new Error(`${UserName} has another access key, ${id}; delete it if it is unused`);
  }
  return others;
}

/** IAM knows only the service and the region of the last use. */
async function usesOf(id) {
  const answer = await iam('GetAccessKeyLastUsed', { AccessKeyId: id });
  const at = textOf(answer, 'LastUsedDate');
  return at ? [{ at, address: textOf(answer, 'Region'), program: `a client of ${textOf(answer, 'ServiceName')}` }] : [];
}

async function iam(name, parameters) {
  const { defaultProvider } = await import('@aws-sdk/credential-provider-node');
  return call('iam', await defaultProvider()(), name, parameters);
}

async function call(service, keys, Action, parameters = {}) {
  // The agent retries. A retry here could create a second key.
  const client = new AwsClient({ ...keys, service, region: 'us-east-1', retries: 0 });
  const response = await client.fetch(process.env.AWS_ENDPOINT_URL ?? `https://${service}.amazonaws.com`, {
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: String(new URLSearchParams({ Action, Version: API_VERSIONS[service], ...parameters })),
  });
  const xml = await response.text();
  if (response.ok) return xml;
  const code = textOf(xml, 'Code') ?? response.status;
  throw Object.assign(new Error(`${Action}: ${code}`), { code });
}

/** Enough for these answers, whose values need no escaping. */
function textOf(xml, element) {
  return new RegExp(`<${element}>([^<]*)<`).exec(xml)?.[1];
}

function allow(...codes) {
  return (error) => {
    if (!codes.includes(error.code)) throw error;
  };
}
