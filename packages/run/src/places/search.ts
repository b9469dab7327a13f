/**
 * Finds the secret in a request, for the front (the proxy that checks and replaces tokens). It searches the locations
 * that flags such as --header and --cookie specify. A `Place` is one such location. A `Form` is how the secret appears
 * there: literally, or as a signature. A `Proof` shows that a text belongs to a known version of the secret.
 */
import type { Places } from '../plan.ts';
import { inBasic } from './basic.ts';
import { bodyHmac, inSignatureHeader } from './body-hmac.ts';
import { inCookie } from './cookie.ts';
import { inFormBody } from './form-body.ts';
import { inHeader } from './header.ts';
import { inJsonBody } from './json-body.ts';
import { jwt } from './jwt.ts';
import type { KnownTokens } from './known-tokens.ts';
import {
  type Finding,
  type Form,
  firstHeader,
  literal,
  type Place,
  type Presentation,
  type Proof,
  type RequestText,
} from './place.ts';
import { inQuery } from './query.ts';
import { findTimedSignatures } from './timed-hmac.ts';

export interface Found {
  /** The values that belong to a known version, whether that version is accepted or disabled. */
  readonly findings: readonly Finding[];
  /** The values in those locations that belong to no known version. */
  readonly others: readonly string[];
  /** Whether a header or query parameter occurs more than once, so that the program might read either value. */
  readonly isAmbiguous: boolean;
}

interface SearchTarget {
  readonly place: Place;
  readonly form: Form;
  /** Whether a request may contain this location only once. */
  readonly isSingle: boolean;
}

/**
 * The limit on distinct values that are checked in one location of a request. Each costs an HMAC for every version, and
 * a pass over the response.
 */
const MOST_CREDENTIALS = 64;

/** Searches requests in a fixed set of locations, and builds credentials for the front's own test requests. */
export class Search {
  /** The lowercase names of the headers that may contain the secret. */
  readonly headers: readonly string[];
  /** Whether the secret appears only as a signature or in bodies, so that the front cannot make a valid request. */
  readonly isPassive: boolean;
  /** How the secret appears in a request, apart from a signature of the body. */
  readonly form: Form;
  readonly hasBodyFields: boolean;
  readonly #signatureHeaders: readonly string[];
  readonly #targets: readonly SearchTarget[];

  constructor({
    header = [],
    basicUser = [],
    cookie = [],
    queryParameter = [],
    bodyField = [],
    hmacHeader = [],
    ...places
  }: Places) {
    const form: Form = places.jwt ? (...asked) => literal(...asked) ?? jwt(...asked) : literal;
    const single = [...header.map(inHeader), ...basicUser.map(inBasic), ...queryParameter.map(inQuery)];
    const repeated = [...cookie.map(inCookie), ...bodyField.map(inJsonBody), ...bodyField.map(inFormBody)];
    this.#targets = [
      ...single.map((place) => ({ place, form, isSingle: true })),
      ...repeated.map((place) => ({ place, form, isSingle: false })),
      ...hmacHeader.map((name) => ({ place: inSignatureHeader(name), form: bodyHmac, isSingle: false })),
    ];
    this.#signatureHeaders = hmacHeader.map((name) => name.toLowerCase());
    this.headers = [...header.map((name) => name.toLowerCase()), ...this.#signatureHeaders];
    this.form = form;
    this.isPassive = this.present('').length === 0;
    this.hasBodyFields = bodyField.length > 0;
  }

  /** Returns whether the body of a request with these headers must be read before `find`. Other bodies are streamed. */
  needsBody(headers: readonly string[]): boolean {
    if (this.isSigned(headers)) return true;
    const type = this.hasBodyFields ? (firstHeader(headers, 'content-type') ?? 'text/plain') : '';
    return /^text\/plain|[/+]json\b|form-(?:data|urlencoded)/i.test(type) && !type.startsWith('application/grpc');
  }

  /** Returns whether the request has one of the signature headers from --hmac-header. */
  isSigned(headers: readonly string[]): boolean {
    return this.#signatureHeaders.some((name) => firstHeader(headers, name) !== undefined);
  }

  /** Returns all values in the configured locations, separated by whether they belong to a version in `tokens`. */
  find(request: RequestText, tokens: KnownTokens): Found {
    const found = { findings: [] as Finding[], others: [] as string[], isAmbiguous: false };
    for (const { place, form, isSingle } of this.#targets) {
      const spots = place.find(request);
      found.isAmbiguous ||= isSingle && spots.length > 1;
      const prove = spots.length > 1 ? memoizeForm(form) : form;
      for (const spot of spots) {
        const proof = prove(spot.text, tokens, request);
        if (proof === undefined) found.others.push(spot.text);
        else found.findings.push({ spot, proof });
      }
    }
    for (const name of this.#signatureHeaders) found.findings.push(...findTimedSignatures(name, request, tokens));
    return found;
  }

  /** Returns the ways to add `token` to a GET request. The list is empty if the search `isPassive`. */
  present(token: string): Presentation[] {
    return this.#targets.flatMap(({ place, form }) => (form === literal ? place.present(token) : []));
  }

  /**
   * Returns the test requests that the program should reject: one with the credential `wrong` if the first location
   * allows that, and one without a credential. The second is omitted for a body signature, because a program may ignore
   * an unsigned request and still answer it with 200.
   */
  presentWrong(wrong: string): Presentation[] {
    const [first] = this.#targets;
    return [...(first?.place.present(wrong).slice(0, 1) ?? []), ...(first?.form === bodyHmac ? [] : [{}])];
  }
}

/**
 * Returns `form` with a cache for one request, such as a batch that repeats its token. After `MOST_CREDENTIALS`
 * distinct values, further ones count as unknown.
 */
function memoizeForm(form: Form): Form {
  const proofs = new Map<string, Proof | undefined>();
  return (text, tokens, request) => {
    if (!proofs.has(text) && proofs.size < MOST_CREDENTIALS) proofs.set(text, form(text, tokens, request));
    return proofs.get(text);
  };
}
