/** A field of a form, URL-encoded or multipart. */
import { isJson } from './json-body.ts';
import { firstHeader, MOST_SPOTS, type Place, type Spot, verbatim } from './place.ts';
import { findParameter } from './query.ts';

export function inFormBody(name: string): Place {
  const disposition = new RegExp(
    `^content-disposition: *form-data; *name="?${name.replaceAll(/\W/g, '\\$&')}"?$`,
    'im',
  );
  return {
    find: ({ headers, body }) => {
      if (body === undefined || isJson(body)) return [];
      const boundary = /^multipart\/form-data;.*?boundary="?([^";]+)/i.exec(firstHeader(headers, 'content-type') ?? '');
      return boundary ? findPart(disposition, body, `\r\n--${boundary[1]}`) : findParameter(name, 'body', body, 0);
    },
    present: () => [],
  };
}

function findPart(disposition: RegExp, body: string, delimiter: string): Spot[] {
  let end = -delimiter.length;
  return body.split(delimiter, MOST_SPOTS).flatMap((section): Spot[] => {
    end += delimiter.length + section.length;
    const gap = section.indexOf('\r\n\r\n');
    if (gap === -1 || !disposition.test(section.slice(0, gap))) return [];
    const text = section.slice(gap + 4);
    return [{ part: 'body', start: end - text.length, end, text, encode: verbatim }];
  });
}
