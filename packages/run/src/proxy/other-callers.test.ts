import { expect, it } from 'vitest';
import { OtherCallers } from './other-callers.ts';

/** Each word is `CALLER:CREDENTIAL:ROUTE:STATUS`. */
function after(text: string, previous?: OtherCallers): OtherCallers {
  const others = new OtherCallers(1, previous);
  for (const [caller = '', credential = '', route = '', status] of text.split(' ').map((word) => word.split(':')))
    others.note({ caller, credential, route }, Number(status));
  return others;
}

it.each([
  ['a key that ends with the switch', 'a:k:/:200', 'a:k:/:403 b:k:/:403', ['a', 'b']],
  ['a credential that the proxy does not know', 'a::/:200', 'a::/:401 b::/:401', ['a']],
  ['a key that never worked', 'a:k:/:200', 'a:x:/:401', []],
  ['a route that the key never had', 'a:k:/:200', 'a:k:/admin:403', []],
  ['a key that ended before', 'a:k:/:200 a:k:/:401', 'a:k:/:401', []],
  ['a key that ends later', 'a:k:/:200', 'a:k:/:200 a:k:/:401', []],
  ['a caller that gets a new key', 'a:k:/:200 a:k:/b:200', 'a:k:/:401 a:k:/b:401 a:n:/:200', []],
  ['a key that works again', 'a:k:/:200', 'a:k:/:401 a:k:/:200', []],
  ['a neighbor with a lasting key', 'a:k:/:200 a:l:/:200', 'a:k:/:401 a:l:/:200', ['a']],
  ['a public route', 'a:k:/:200', 'a:k:/:401 a:k:/health:200 a::/health:200', ['a']],
])('judges %s', (_name, before, now, dropped) => {
  expect(after(now, after(before)).dropped).toEqual(dropped);
});
