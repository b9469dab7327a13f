import type { RollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import { readHubConfig } from './hub-config.ts';

const local = { dashboard: '127.0.0.1:7446' };
const proxied = { ...local, 'dashboard-url': 'https://r.example.org' };
const tls = { 'dashboard-cert-file': '/c', 'dashboard-key-file': '/k' };
const oidc = {
  ...local,
  'oidc-issuer': 'https://login.example.org',
  'oidc-client-id': 'rollcall',
  'oidc-client-secret-file': '/s',
  'oidc-roles': 'sre=operator',
};

function problemsOf(flags: Readonly<Record<string, string | undefined>>): readonly string[] {
  try {
    readHubConfig(undefined, {}, flags);
    return [];
  } catch (error) {
    return ((error as RollcallError).details['problems'] as string[]).map((problem) => problem.split(':')[0] ?? '');
  }
}

it.each([
  [local, []],
  [{ dashboard: '[::1]:7446' }, []],
  [{ dashboard: '0.0.0.0:7446' }, ['dashboard']],
  [{ dashboard: '0.0.0.0:7446', 'dashboard-url': 'https://r.example.org' }, []],
  [{ dashboard: '0.0.0.0:7446', 'dashboard-url': 'http://r.example.org' }, ['--dashboard-url']],
  [{ ...local, 'dashboard-url': 'https://example.org/rollcall' }, ['--dashboard-url']],
  [{ ...local, ...tls, 'dashboard-url': 'https://r.example.org' }, []],
  [{ ...local, ...tls }, ['dashboard_cert_file']],
  [{ ...proxied, 'dashboard-trusted-proxies': '127.0.0.1, fd00::/8' }, []],
  [{ ...proxied, 'dashboard-trusted-proxies': '0.0.0.0/0' }, ['--dashboard-trusted-proxies']],
  [{ ...local, 'dashboard-trusted-proxies': '127.0.0.1' }, ['dashboard_trusted_proxies']],
  [oidc, []],
  [{ ...oidc, 'oidc-issuer': 'http://127.0.0.1:5556/dex' }, []],
  [{ ...oidc, 'oidc-issuer': 'http://login.example.org' }, ['--oidc-issuer']],
  [{ ...oidc, 'oidc-roles': undefined }, ['oidc_issuer']],
  [{ ...oidc, 'oidc-roles': 'sre=root' }, ['--oidc-roles']],
])('%j has problems with %j', (flags, keys) => {
  expect(problemsOf(flags)).toEqual(keys);
});

it('a list in the file can have LDAP names', () => {
  const source = { file: 'hub.yaml', text: 'oidc_roles:\n  - cn=sre,dc=example=operator\n' };
  const { oidcRoles } = readHubConfig(source, {}, { ...oidc, 'oidc-roles': undefined });
  expect(oidcRoles).toEqual([['cn=sre,dc=example', 'operator']]);
});
