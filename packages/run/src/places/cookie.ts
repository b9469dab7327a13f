/** The value of a cookie. Programs differ in whether they escape it, so the replacement follows the caller. */
import { headerValues, type Place, type Spot, unescaped, verbatim } from './place.ts';

export function inCookie(name: string): Place {
  const pattern = new RegExp(`(?:^|;) *${name.replaceAll(/\W/g, '\\$&')}="?([^;" ]*)`, 'g');
  return {
    find: ({ headers }) =>
      headerValues(headers, 'cookie').flatMap(([value, part]) =>
        [...value.matchAll(pattern)].flatMap(({ 0: whole, 1: text = '', index }): Spot[] => {
          const end = index + whole.length;
          const plain = { part, start: end - text.length, end, text, encode: verbatim };
          return text.includes('%')
            ? [plain, { ...plain, text: unescaped(text), encode: encodeURIComponent }]
            : [plain];
        }),
      ),
    present: (text) => [{ headers: { Cookie: `${name}=${text}` } }],
  };
}
