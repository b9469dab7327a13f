import { expect, it } from 'vitest';
import { listBase64Values, listDecodings } from './decoders.ts';

it.each([
  ['a URL', 'a%2Fb%2bc', 'a/b+c'],
  ['a URL that leaves a percent sign and an entity as they are', 'a%%2B&amp;', 'a%+&amp;'],
  ['a URL with UTF-8', encodeURIComponent('é/'), Buffer.from('é/').toString('latin1')],
  ['a systemd unit', 'a%%2Fb', 'a/b'],
  ['XML', 'a&#x2F;b&#43;c&amp;', 'a/b+c&'],
  ['JSON', String.raw`a\/b\u002Bc`, 'a/b+c'],
  ['a shell that quotes every character', String.raw`\n\o\/`, 'no/'],
  ['base64 after a name', `key_${btoa('user:password')}`, 'user:password'],
])('decodes %s', (_name, encoded, plain) => {
  expect(listDecodings(encoded).map(({ text }) => text)).toEqual(expect.arrayContaining([encoded, plain]));
});

it('gives the position of a base64 value in characters, with its padding', () => {
  const value = btoa('user:password');
  expect(listBase64Values(`€: ${value}, c2hvcnQ=`)).toEqual([
    { from: 3, to: 3 + value.length, bytes: Buffer.from('user:password') },
  ]);
});
