import { expect, it } from 'vitest';
import { findWords } from './config-words.ts';

const SITE = `server { server_name api.example.com *.shop.example;
  # server_name old.example.com; ssl_certificate_key /etc/old.key;
  ssl_certificate_key /etc/letsencrypt/live/api.example.com/privkey.pem;
  proxy_pass http://backend.internal/; }`;
const OTHER = 'types { application/vnd.ms-excel xls; }\nhost = "b.example.org"\nkey_file = "tls/server.key"';

it('finds the names and key files in any format, and ignores comments', () => {
  const words = findWords([{ text: SITE, bases: ['/etc/a'] }], [{ text: OTHER, bases: ['/etc/a/d', '/etc/a'] }]);
  expect(words).toEqual({
    ownNames: ['api.example.com', 'any.shop.example'],
    names: ['api.example.com', 'any.shop.example', 'b.example.org'],
    paths: ['/etc/letsencrypt/live/api.example.com/privkey.pem', '/etc/a/d/tls/server.key', '/etc/a/tls/server.key'],
  });
});

it('takes no token for a name, because names are sent in plain text', () => {
  const text = 'token = eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.abc\nother = hvs.CAESIJ\nkey = 0a1b2c3d';
  expect(findWords([{ text, bases: [] }], []).names).toEqual([]);
});
