/** Finds the secret in the places that the command line names. */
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
  readonly findings: readonly Finding[];
  /** What else stands in those places. */
  readonly others: readonly string[];
  /** A header or parameter is there twice, and the program might read either. */
  readonly isAmbiguous: boolean;
}

interface Lookout {
  readonly place: Place;
  readonly form: Form;
  readonly isSingle: boolean;
}

/** Each costs an HMAC for every version, and a pass over the response. */
const MOST_CREDENTIALS = 64;

export class Search {
  /** The headers that may have the secret, in lowercase. */
  readonly headers: readonly string[];
  /** The secret signs, or is in bodies. So the wrapper cannot make a valid request of its own. */
  readonly isPassive: boolean;
  /** How the secret stands in a request, apart from a signature of the body. */
  readonly form: Form;
  readonly hasBodyFields: boolean;
  readonly #signatureHeaders: readonly string[];
  readonly #lookouts: readonly Lookout[];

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
    this.#lookouts = [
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

  /** Whether the body of such a request must be read first. Any other body streams. */
  needsBody(headers: readonly string[]): boolean {
    if (this.isSigned(headers)) return true;
    const type = this.hasBodyFields ? (firstHeader(headers, 'content-type') ?? 'text/plain') : '';
    return /^text\/plain|[/+]json\b|form-(?:data|urlencoded)/i.test(type) && !type.startsWith('application/grpc');
  }

  isSigned(headers: readonly string[]): boolean {
    return this.#signatureHeaders.some((name) => firstHeader(headers, name) !== undefined);
  }

  find(request: RequestText, tokens: KnownTokens): Found {
    const found = { findings: [] as Finding[], others: [] as string[], isAmbiguous: false };
    for (const { place, form, isSingle } of this.#lookouts) {
      const spots = place.find(request);
      found.isAmbiguous ||= isSingle && spots.length > 1;
      const prove = spots.length > 1 ? remembering(form) : form;
      for (const spot of spots) {
        const proof = prove(spot.text, tokens, request);
        if (proof === undefined) found.others.push(spot.text);
        else found.findings.push({ spot, proof });
      }
    }
    for (const name of this.#signatureHeaders) found.findings.push(...findTimedSignatures(name, request, tokens));
    return found;
  }

  present(token: string): Presentation[] {
    return this.#lookouts.flatMap(({ place, form }) => (form === literal ? place.present(token) : []));
  }

  /** A wrong credential, and none. A program may ignore a request without a signature, and still answer it with 200. */
  presentWrong(wrong: string): Presentation[] {
    const [first] = this.#lookouts;
    return [...(first?.place.present(wrong).slice(0, 1) ?? []), ...(first?.form === bodyHmac ? [] : [{}])];
  }
}

/** For one request, such as a batch that repeats its token. */
function remembering(form: Form): Form {
  const proofs = new Map<string, Proof | undefined>();
  return (text, tokens, request) => {
    if (!proofs.has(text) && proofs.size < MOST_CREDENTIALS) proofs.set(text, form(text, tokens, request));
    return proofs.get(text);
  };
}
