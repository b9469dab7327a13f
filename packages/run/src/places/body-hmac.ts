/** An HMAC of the body in a header, as in `sha256=DIGEST`. Its length tells the hash, and whether it is hex or base64. */
import { type Form, headerValues, type Place, verbatim } from './place.ts';
import { verifySignature } from './signature.ts';

const ALGORITHM_BY_BYTES: Readonly<Record<number, string>> = { 20: 'sha1', 32: 'sha256', 48: 'sha384', 64: 'sha512' };
/** Each costs a pass over the body for every version. */
const MOST_SIGNATURES = 4;

export function inSignatureHeader(header: string): Place {
  const name = header.toLowerCase();
  return {
    find: ({ headers }) =>
      headerValues(headers, name)
        .flatMap(([value, part]) =>
          [...value.matchAll(/[A-Za-z\d+/]{27,}={0,2}/g)].map(({ 0: text, index }) => ({
            part,
            start: index,
            end: index + text.length,
            text,
            encode: verbatim,
          })),
        )
        .slice(0, MOST_SIGNATURES),
    present: (text) => [{ headers: { [header]: `sha256=${text}` } }],
  };
}

export const bodyHmac: Form = (presented, tokens, { body }) => {
  const encoding = /^[\da-f]+$/i.test(presented) ? 'hex' : 'base64';
  const algorithm = ALGORITHM_BY_BYTES[Buffer.byteLength(presented, encoding)];
  if (algorithm === undefined || body === undefined) return undefined;
  const isUppercase = encoding === 'hex' && /[A-F]/.test(presented);
  const spell = (digest: Buffer): string =>
    isUppercase ? digest.toString('hex').toUpperCase() : digest.toString(encoding);
  return verifySignature({ algorithm, content: body, presented, spell }, tokens);
};
