import { expect, it } from 'vitest';
import { findCopies } from './copies.ts';
import { mayBeData } from './data-files.ts';

const SECRET = 'c3f1a9e07b5d4c2e8f6a1b3d5e7f9a0c';

/** `@@` stands for the secret. */
function isData(text: string, path = '/srv/app/file'): boolean {
  const copies = findCopies(Buffer.from(text.replaceAll('@@', SECRET)), { values: [{ secret: SECRET, user: '' }] });
  expect(copies).not.toEqual([]);
  return mayBeData(path, copies);
}

it.each([
  '@@\n',
  'UPSTREAM=https://example.test/@@/hook\n',
  'upstream = "@@" # ours\n',
  'requirepass @@\n',
  '[db]\npassword = @@\n[mail]\npassword = other\n',
  'db:\n  password: @@\nmail:\n  password: other\n',
  '# token: example\ntoken: @@\n',
  '{"url":"https://example.test","token":"@@"}',
  '{\n  "db": {\n    "password": "@@"\n  },\n  "mail": {\n    "password": "other"\n  }\n}',
  "<?php\ndefine('DB_PASSWORD', '@@');\n",
  '<config>\n  <apikey>@@</apikey>\n</config>',
  '\tproxy_set_header Authorization "Bearer @@";\n',
  'url: postgres://app:@@@db/shop\n',
  'machine example.test login app password @@\n',
  'db:5432:shop:app:@@\n',
  '#!/bin/sh\ncurl https://example.test/@@\n',
])('takes %j for settings', (text) => {
  expect(isData(text)).toBe(false);
});

it.each([
  'id,customer,note\n1001,alice,@@\n',
  'alice,"my token: @@",19.99\n',
  'alice;@@\n',
  'alice\t@@\t19.99\n',
  'alice|token=@@\n',
  '2027-01-05 GET /?token=@@\n',
  '{"id":1,"token":"@@"}\n{"id":2,"token":"other"}\n',
  '[\n  {\n    "id": 1,\n    "token": "@@"\n  },\n  {\n    "id": 2,\n    "token": "other"\n  }\n]',
  '- id: 1\n  api_key: @@\n- id: 2\n  api_key: other\n',
  '<orders>\n  <order>\n    <key>@@</key>\n  </order>\n  <order>\n    <key>other</key>\n  </order>\n</orders>',
  'note: the customer has sent @@ by mail\n',
  'first\n@@\nthird\n',
  'TOKEN=@@\n1001,alice,@@\n',
])('takes %j for data, unless it is in /etc', (text) => {
  expect([isData(text), isData(text, '/etc/app/file')]).toEqual([true, false]);
});

it('takes a setting in a quoted field of a table for data', () => {
  expect(isData('1001,"my settings are:\nTOKEN=@@\n"\n', '/srv/orders.csv')).toBe(true);
});
