/** A JWT that the secret has signed. Its header and claims stay as they are, and the program judges them. */
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import type { Form } from './place.ts';
import { verifySignature } from './signature.ts';

const jwtHeader = decode.object({ alg: decode.text(16) });

export const jwt: Form = (text, tokens) => {
  const [, content = '', header = '', presented] = /^(([\w-]{16,})\.[\w-]*)\.([\w-]{43,86})$/.exec(text) ?? [];
  const bits = presented && readBits(header);
  if (!presented || !bits) return undefined;
  return verifySignature(
    { algorithm: `sha${bits}`, content, presented, spell: (digest) => digest.toString('base64url') },
    tokens,
  );
};

function readBits(header: string): string | undefined {
  try {
    return /^HS(256|384|512)$/.exec(jwtHeader(parseJson(Buffer.from(header, 'base64url')), 'header').alg)?.[1];
  } catch {
    return undefined;
  }
}
