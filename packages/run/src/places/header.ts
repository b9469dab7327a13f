/** The value of a header. In `Authorization`, it may follow a word such as `Bearer`. */
import { headerValues, type Place, verbatim } from './place.ts';

export function inHeader(header: string): Place {
  const name = header.toLowerCase();
  const hasScheme = name === 'authorization';
  return {
    find: ({ headers }) =>
      headerValues(headers, name).map(([value, part]) => {
        const text = hasScheme ? value.replace(/^[\w-]+ +/, '') : value;
        return { part, start: value.length - text.length, end: value.length, text, encode: verbatim };
      }),
    present: (text) =>
      (hasScheme ? [`Bearer ${text}`, `Token ${text}`, text] : [text]).map((value) => ({
        headers: { [header]: value },
      })),
  };
}
