/** A parameter of the query, or of a form in the same encoding. */
import { MOST_SPOTS, type Place, type Spot, unescaped } from './place.ts';

export function inQuery(name: string): Place {
  return {
    find: ({ url }) => (url.includes('?') ? findParameter(name, 'url', url, url.indexOf('?') + 1) : []),
    present: (text) => [{ query: `${name}=${encodeURIComponent(text)}` }],
  };
}

/** A token has no spaces, so a `+` is one that the caller did not escape. */
export function findParameter(name: string, part: Spot['part'], source: string, from: number): Spot[] {
  const spots: Spot[] = [];
  for (const { 0: whole, 1: key = '', 2: value = '', index } of source.slice(from).matchAll(/([^&=]+)=?([^&]*)/g)) {
    if (unescaped(key) !== name) continue;
    const end = from + index + whole.length;
    spots.push({ part, start: end - value.length, end, text: unescaped(value), encode: encodeURIComponent });
    if (spots.length >= MOST_SPOTS) break;
  }
  return spots;
}
