/** What a user with a grant learns about an earlier version: enough to recognize a long one, and nothing that confirms a guess. */
import { createHmac } from 'node:crypto';

/** A shorter value may be guessed. */
export const UNGUESSABLE_BYTES = 32;

/** `digest` is the SHA-256 of a value with that many bytes. */
export function concealDigest(digest: string, bytes: number, salt: string): { readonly tag?: string } {
  return bytes >= UNGUESSABLE_BYTES ? { tag: tagOf(digest, salt) } : {};
}

export function tagOf(digest: string, salt: string): string {
  return createHmac('sha256', salt).update(digest).digest('base64url');
}
