/** A place is where a request may have the secret, and a form is how it has it there: as it is, or as a signature. */
import type { KnownTokens } from './known-tokens.ts';

/** One character for each byte, so that whatever is not replaced stays the same. */
export interface RequestText {
  readonly url: string;
  /** Names and values in turn. */
  readonly headers: readonly string[];
  /** `undefined` unless the whole body has been read. */
  readonly body?: string | undefined;
}

/** A stretch of a request. */
export interface Spot {
  /** A number is the index of a header's value. */
  readonly part: 'url' | 'body' | number;
  readonly start: number;
  readonly end: number;
  /** What the program reads there. */
  readonly text: string;
  /** Returns the stretch from which the program reads this text. */
  readonly encode: (text: string) => string;
}

/** What to add to a GET so that it has a credential. */
export interface Presentation {
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Place {
  find(request: RequestText): readonly Spot[];
  /** The usual ways to put a text there, best first. */
  present(text: string): readonly Presentation[];
}

export interface Proof {
  readonly version: number;
  /** The end of the spot's text, which depends on the secret. */
  readonly presented: string;
  /** When a signed credential expires. */
  readonly untilMs?: number;
  /** The program needs only one of the proofs that have this mark. */
  readonly isAlternative?: boolean;
  /** What the caller would have sent there with this token. */
  withToken(token: string): string;
}

export interface Finding {
  readonly spot: Spot;
  readonly proof: Proof;
}

/** `undefined` unless the text proves a known version. */
export type Form = (text: string, tokens: KnownTokens, request: RequestText) => Proof | undefined;

/** A body of a few megabytes could have a million. */
export const MOST_SPOTS = 20_000;

export const verbatim = (text: string): string => text;

export const literal: Form = (presented, tokens) => {
  const version = tokens.versionOf(presented);
  return version === undefined ? undefined : { version, presented, withToken: verbatim };
};

/** Each value of a header, with its index. `name` is in lowercase. */
export function headerValues(headers: readonly string[], name: string): [value: string, at: number][] {
  const values: [string, number][] = [];
  for (let at = 0; at < headers.length; at += 2) {
    const found = headers[at] as string;
    if (found.length === name.length && found.toLowerCase() === name) values.push([headers[at + 1] as string, at + 1]);
  }
  return values;
}

export function firstHeader(headers: readonly string[], name: string): string | undefined {
  return headerValues(headers, name)[0]?.[0];
}

/** Unlike `decodeURIComponent`, it takes any text. */
export function unescaped(text: string): string {
  if (!text.includes('%')) return text;
  return text.replaceAll(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}
