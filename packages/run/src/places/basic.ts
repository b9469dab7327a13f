/** The Basic password of one user. */
import { basicCredential } from '@rollcall/platforms/internal/field-formats';
import { basicPassword } from '@rollcall/protocol/internal/network';
import { headerValues, type Place } from './place.ts';

export function inBasic(user: string): Place {
  const encode = (password: string): string => basicCredential(user, password);
  return {
    find: ({ headers }) =>
      headerValues(headers, 'authorization').map(([value, part]) => ({
        part,
        start: value.lastIndexOf(' ') + 1,
        end: value.length,
        text: basicPassword(value, user),
        encode,
      })),
    present: (text) => [{ headers: { Authorization: `Basic ${encode(text)}` } }],
  };
}
