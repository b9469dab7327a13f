import { findCopies } from '@rollcall/core/internal/managed-files';
import { expect, it } from 'vitest';
import { mayBeServiceData } from './service-data.ts';

const SECRET = 'c3f1a9e07b5d4c2e8f6a1b3d5e7f9a0c';
const SETTING = `{"token": "${SECRET}"}`;
const RECORD = `1001,alice,${SECRET}\n`;
const mount = (Source: string, Destination: string, RW: boolean) => ({ Type: 'bind', Source, Destination, RW });
const layout = {
  loaded: ['/srv/shop/tokens'],
  mounts: [
    mount('/srv/shop/data', '/data', true),
    mount('/srv/shop/conf', '/conf', false),
    mount('/srv/shop/single', '/single', true),
  ],
  settings: new Map([
    ['command.1', '--config=/data/app.json'],
    ['environment.hook', `https://example.test/${SECRET}`],
  ]),
};

it.each([
  ['data/order.json', SETTING, true],
  ['data/app', SETTING, true],
  ['data/app.json', SETTING, false],
  ['data/app.json', RECORD, true],
  ['conf/app.json', SETTING, false],
  ['conf/orders', RECORD, true],
  ['single', SETTING, false],
  ['single', RECORD, true],
  ['tokens', RECORD, false],
  ['web.env', `hook=https://example.test/${SECRET}\n`, false],
  ['orders-of-another-service', RECORD, true],
])('%s with %j may be data: %s', (name, text, expected) => {
  const copies = findCopies(Buffer.from(text), { values: [{ secret: SECRET, user: '' }] });
  expect(mayBeServiceData(`/srv/shop/${name}`, copies, layout, false)).toBe(expected);
});

it.each([
  [SETTING, false],
  [RECORD, true],
])('the only file with the secret, in a writable folder and with %j, may be data: %s', (text, expected) => {
  const copies = findCopies(Buffer.from(text), { values: [{ secret: SECRET, user: '' }] });
  expect(mayBeServiceData('/srv/shop/data/config', copies, layout, true)).toBe(expected);
});
