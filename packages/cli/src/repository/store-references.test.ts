import { expect, it } from 'vitest';
import { findStoreReferences } from './store-references.ts';

const VAULT = 'vault://secret/ci/fleet';
const GOOGLE = 'gcp-sm://projects/shop/secrets/api-key';
const AWS = 'aws-sm://prod/app';
const ARN = 'arn:aws:secretsmanager:us-east-1:123456789012:secret:prod/app-AbC123';
const ID = '01234567-89ab-cdef-0123-456789abcdef';

it.each([
  [VAULT, 'curl $VAULT_ADDR/v1/secret/data/ci/fleet?version=3', '3'],
  [VAULT, 'vault kv get -version=3 \\\n  -mount=secret ci/fleet', '3'],
  [VAULT, '  remoteRef:\r\n    key: ci/fleet\r\n    property: token\r\n    version: "3"', '3'],
  [VAULT, 'secret/data/ci/fleet?version=0', 'latest'],
  [GOOGLE, 'projects/123/secrets/api-key/versions/latest', 'latest'],
  [GOOGLE, '--set-secrets=A=other:1,B=api-key:7', '7'],
  [GOOGLE, 'gcloud secrets versions access 7 --secret=api-key', '7'],
  [GOOGLE, 'secret_key_ref {\n  secret  = "api-key"\n  version = "7"\n}', '7'],
  [GOOGLE, 'secretKeyRef:\n  key: latest\n  name: api-key', 'latest'],
  [GOOGLE, '[{"secret":"other","version":"1"},{"secret":"api-key","version":"7"}]', '7'],
  [AWS, `aws secretsmanager get-secret-value --secret-id prod/app --version-id ${ID}`, ID],
  [AWS, '{{resolve:secretsmanager:prod/app:SecretString:API_TOKEN:AWSCURRENT}}', 'latest'],
  [AWS, `"valueFrom": "${ARN}:API_TOKEN::${ID}"`, ID],
  [`aws-sm://${ARN}`, '  secret_id = "prod/app"\n  version_stage = "AWSPREVIOUS"', 'AWSPREVIOUS'],
])('finds a version of %s in %j', (uri, text, version) => {
  expect(findStoreReferences(text, uri)).toEqual([version]);
});

it.each([
  [VAULT, 'secret/data/ci/fleet/other?version=3'],
  [VAULT, 'a: secret/ci/fleet\nb: secret/data/other?version=3'],
  [GOOGLE, 'old-api-key:3 api-key-2:3'],
  [GOOGLE, '- name: api-key\n- name: other\n  version: 3'],
  [GOOGLE, 'name: api-key\nversion: 1.2.3'],
  [AWS, 'image: prod/app:3'],
  ['kubernetes://shop/token', 'token:latest'],
])('finds no version of %s in %j', (uri, text) => {
  expect(findStoreReferences(text, uri)).toEqual([]);
});
