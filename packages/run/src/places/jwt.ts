/** A JWT that the secret has signed. Its header and claims stay as they are, and the program judges them. */
import type { Form } from './place.ts';
import { verifySignature } from './signature.ts';

export const jwt: Form = (text, tokens) => {
  const [, header = '', claims = '', presented] = /^([\w-]{16,})\.([\w-]*)\.([\w-]{43,86})$/.exec(text) ?? [];
  const bits = presented && /^HS(256|384|512)$/.exec(String(memberOf(header, 'alg')))?.[1];
  if (!presented || !bits) return undefined;
  const spell = (digest: Buffer): string => digest.toString('base64url');
  const proof = verifySignature({ algorithm: `sha${bits}`, content: `${header}.${claims}`, presented, spell }, tokens);
  const expiry = proof && memberOf(claims, 'exp');
  return proof && typeof expiry === 'number' ? { ...proof, untilMs: expiry * 1_000 } : proof;
};

function memberOf(part: string, name: string): string | number | undefined {
  try {
    const value = (JSON.parse(Buffer.from(part, 'base64url').toString()) as Record<string, unknown>)[name];
    return typeof value === 'string' || typeof value === 'number' ? value : undefined;
  } catch {
    return undefined;
  }
}
