/** The signatures of Stripe, Slack and Standard Webhooks: an HMAC with SHA-256 of a timestamp and the body. */
import { createHmac, hash } from 'node:crypto';
import type { KnownTokens } from './known-tokens.ts';
import { type Finding, firstHeader, headerValues, type Proof, type RequestText, verbatim } from './place.ts';
import { canDecode, decodeKey, KEY_ENCODINGS, type KeyEncoding } from './signature.ts';

interface Scheme {
  /** Matches each signature in the header. */
  readonly signatures: RegExp;
  readonly encoding: 'hex' | 'base64';
  readonly keys: readonly KeyEncoding[];
  /** `sibling` reads the header whose name has another word in place of `signature`. */
  timestamp(value: string, sibling: (word: string) => string | undefined): string | undefined;
  /** What is signed before the body. */
  preamble(seconds: number, sibling: (word: string) => string | undefined): string;
}

const STRIPE: Scheme = {
  signatures: /(?<=\bv1=)[\da-fA-F]{64}/g,
  encoding: 'hex',
  keys: KEY_ENCODINGS,
  timestamp: (value) => /(?:^|[, ])t=([^,]*)/.exec(value)?.[1],
  preamble: (seconds) => `${seconds}.`,
};

const SLACK: Scheme = {
  signatures: /(?<=\bv0=)[\da-fA-F]{64}/g,
  encoding: 'hex',
  keys: KEY_ENCODINGS,
  timestamp: (_value, sibling) => sibling('request-timestamp'),
  preamble: (seconds) => `v0:${seconds}:`,
};

const STANDARD_WEBHOOKS: Scheme = {
  signatures: /(?<=\bv1,)[A-Za-z\d+/]{43}=?/g,
  encoding: 'base64',
  keys: ['whsec', 'utf8'],
  timestamp: (_value, sibling) => sibling('timestamp'),
  preamble: (seconds, sibling) => `${sibling('id') ?? ''}.${seconds}.`,
};

/** By default, the libraries of all three refuse an older delivery. */
const TOLERANCE_SECONDS = 300;

type Signer = Pick<Proof, 'version' | 'withToken'>;

/**
 * `name` is in lowercase. A receiver accepts a delivery if any of its signatures fits, so each one is looked up. The
 * number of passes over the body does not depend on how many there are.
 */
export function findTimedSignatures(name: string, { headers, body }: RequestText, tokens: KnownTokens): Finding[] {
  const values = headerValues(headers, name);
  if (body === undefined || values.length === 0) return [];
  const sibling = (word: string): string | undefined =>
    name.endsWith('signature') ? firstHeader(headers, name.replace(/signature$/, word)) : undefined;
  return [STRIPE, SLACK, STANDARD_WEBHOOKS].flatMap((scheme) => {
    const seconds = Number.parseInt(scheme.timestamp(values.map(([value]) => value).join(), sibling) ?? '', 10);
    const spots = values.flatMap(([value, part]) =>
      [...value.matchAll(scheme.signatures)].map(({ 0: text, index: start }) => ({
        part,
        start,
        end: start + text.length,
        text,
        encode: verbatim,
      })),
    );
    if (Number.isNaN(seconds) || spots.length === 0) return [];
    const signers = listSigners(scheme, Buffer.from(scheme.preamble(seconds, sibling) + body, 'latin1'), tokens);
    const untilMs = (seconds + TOLERANCE_SECONDS) * 1_000;
    return spots.flatMap((spot) => {
      const signer = signers.get(digestOf(spot.text, scheme));
      return signer ? { spot, proof: { ...signer, presented: spot.text, untilMs, isAlternative: true } } : [];
    });
  });
}

/** By the digest of each valid signature, so that the time of a lookup reveals nothing about one. */
function listSigners(scheme: Scheme, content: Buffer, tokens: KnownTokens): Map<string, Signer> {
  const signers = new Map<string, Signer>();
  for (const encoding of scheme.keys) {
    const made = new Map<string, string>();
    const withToken = (token: string): string => {
      const signature =
        made.get(token) ?? createHmac('sha256', decodeKey(token, encoding)).update(content).digest(scheme.encoding);
      made.set(token, signature);
      return signature;
    };
    for (const { version, token } of tokens.keys.filter((key) => canDecode(key.token, encoding))) {
      const digest = digestOf(withToken(token), scheme);
      if (!signers.has(digest)) signers.set(digest, { version, withToken });
    }
  }
  return signers;
}

function digestOf(signature: string, { encoding }: Scheme): string {
  return hash('sha256', Buffer.from(signature, encoding));
}
