import { expect, it } from 'vitest';
import { readExample } from './read-example.ts';

it.each([
  ['/api/items', { port: undefined, path: '/api/items', places: {}, isProvable: true }],
  [
    `curl -s -X GET 'http://localhost:7700/keys?limit=1' -H "Authorization: Bearer $TOKEN"`,
    { port: 7700, path: '/keys?limit=1', places: { header: ['Authorization'] }, isProvable: true },
  ],
  [`curl -XPUT -H 'X-Key: TOKEN' -d a=b /jobs`, { method: 'PUT', path: '/jobs', isProvable: true }],
  [`curl -H 'X-Key: TOKEN' --json '{}' /jobs`, { method: 'POST', path: '/jobs' }],
  ['curl -uadmin:TOKEN :8080/v1', { port: 8080, places: { basicUser: ['admin'] }, isProvable: true }],
  [`curl -H 'Cookie: a=b; key=TOKEN' [::1]:81`, { port: 81, path: '/', places: { cookie: ['key'] } }],
  ['/lab?token=TOKEN&a=b', { path: '/lab?a=b', places: { queryParameter: ['token'] }, isProvable: false }],
  [
    `curl -H 'Authorization: Bearer JWT' /query`,
    { places: { header: ['Authorization'], jwt: true }, isProvable: false },
  ],
  [`curl -H 'X-Signature: sha256=HMAC' /hook`, { places: { hmacHeader: ['X-Signature'] }, isProvable: false }],
  [`curl /rpc -d '{"id":1,"params":["token:TOKEN"]}'`, { places: { bodyField: ['params.0'] }, isProvable: false }],
  [`curl /login --data 'user=a&key=TOKEN'`, { places: { bodyField: ['key'] }, isProvable: false }],
])('reads %s', (text, expected) => {
  expect(readExample(text)).toMatchObject(expected);
});

it.each([
  ['yes', 'The request needs exactly one path'],
  ['curl /a /b', 'The request needs exactly one path'],
  ['curl https://localhost/a', 'plain HTTP, without TLS'],
  ['curl /botTOKEN/x/TOKEN/send', 'in the path itself'],
  [`curl -H 'X-Key: a-real-token' /a`, 'Write TOKEN, JWT or HMAC'],
])('says what %s lacks, and repeats none of it', (text, problem) => {
  expect(readExample(text)).toContain(problem);
  expect(readExample(text)).not.toContain('a-real-token');
});
