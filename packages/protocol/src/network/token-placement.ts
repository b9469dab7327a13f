/** Where an HTTP request carries the token: in a header, as a Basic password, or in the query. */
import { basicCredential } from '@rollcall/platforms/internal/field-formats';

export interface TokenPlacement {
  readonly header: string;
  readonly basicUser?: string | undefined;
  readonly queryParameter?: string | undefined;
}

export interface PlacedToken {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
}

export function placeToken(
  { header, basicUser, queryParameter }: TokenPlacement,
  address: string,
  token: string,
): PlacedToken {
  const url = new URL(address);
  if (queryParameter !== undefined) {
    // `searchParams` would encode the rest of the query again.
    url.search += `${url.search === '' ? '' : '&'}${queryParameter}=${encodeURIComponent(token)}`;
    return { url, headers: {} };
  }
  if (basicUser !== undefined) return { url, headers: { Authorization: `Basic ${basicCredential(basicUser, token)}` } };
  return { url, headers: { [header]: header.toLowerCase() === 'authorization' ? `Bearer ${token}` : token } };
}

export function describePlacement({ header, basicUser, queryParameter }: TokenPlacement): string {
  if (queryParameter !== undefined) return `query parameter ${queryParameter}`;
  if (basicUser !== undefined) return `Basic password of "${basicUser}"`;
  return header.toLowerCase() === 'authorization' ? 'bearer token' : `header ${header}`;
}

/** Returns an empty string, which is no token, for another scheme or user. */
export function basicPassword(authorization: string, user: string): string {
  const credential = /^basic +(.+)$/i.exec(authorization)?.[1] ?? '';
  const password = Buffer.from(credential, 'base64')
    .toString()
    .slice(user.length + 1);
  return basicCredential(user, password) === credential ? password : '';
}

/** A token has no spaces, so a `+` is one that the caller did not escape. */
export function queryValues(url: string, name: string): readonly string[] {
  const start = url.indexOf('?');
  return start === -1 ? [] : new URLSearchParams(url.slice(start).replaceAll('+', '%2B')).getAll(name);
}
