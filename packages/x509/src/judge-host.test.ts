import type { CsrUse } from '@rollcall/core/keys';
import { expect, it } from 'vitest';
import { dnsNamesOf } from './judge-host.ts';

it.each<[string, CsrUse, string[]]>([
  ['web-1', 'listener', ['web-1.host.fleet.example']],
  ['web-1', 'service/api', ['api.service.fleet.example']],
  ['api.service', 'listener', ['api.service.host.fleet.example']],
  // DNS ignores case, so this host could otherwise pose as web-1.
  ['Web-1', 'listener', ['unnamed.invalid']],
  ['web_1', 'listener', ['unnamed.invalid']],
  ['w'.repeat(64), 'listener', ['unnamed.invalid']],
  ['web-1', 'service/api-', ['unnamed.invalid']],
  ['web-1', 'client', []],
  ['web-1', 'caller', []],
])('the DNS names of %s as %s are %j', (host, use, names) => {
  expect(dnsNamesOf('fleet.example', host, use)).toEqual(names);
});
