/** What the claims of a wrapper about its ports mean for rotations, on a host and in a pod. */
import type { Claim } from './claims.ts';

/** These become unverified items. The most urgent comes first, because a status shows only one. */
export const portGaps = [
  ['tls', 'backend_tls'],
  ['not_http', 'backend_not_http'],
  ['drops', 'callers_dropped'],
  ['misplaced', 'token_misplaced'],
  ['keeps', 'token_kept'],
  ['unread', 'requests_unread'],
  ['bypassed', 'front_bypassed'],
  ['exposed', 'backend_exposed'],
  ['unlisted', 'backend_unknown'],
] as const;

/** The 26 bits of a version hold the position of a piece, and three characters of ASCII. */
const PIECE = 3;
const RADIX = 128;

/** Where the wrapper on the port `id` has seen a misplaced token, such as `the header X-Key`. */
export function toPlaceClaims(id: number, place: string): Claim[] {
  return (`${place}.`.match(/[ -~]{1,3}/g) ?? []).map((piece, at) => {
    const version = piece
      .padEnd(PIECE)
      .split('')
      .reduce((packed, one) => packed * RADIX + one.charCodeAt(0), at);
    return { kind: 'place', id, version };
  });
}

/** `undefined` for an earlier wrapper, or one that was just changing its claims. */
export function fromPlaceClaims(id: number, claims: readonly Claim[]): string | undefined {
  const own = claims.filter((claim) => claim.kind === 'place' && claim.id === id);
  const pieces = own.map(({ version }) => version).sort((a, b) => a - b);
  if (pieces.some((piece, at) => Math.floor(piece / RADIX ** PIECE) !== at)) return undefined;
  const codes = pieces.flatMap((piece) => [RADIX ** 2, RADIX, 1].map((unit) => Math.floor(piece / unit) % RADIX));
  return /^([A-Za-z -]+)\. *$/.exec(String.fromCharCode(...codes))?.[1];
}

/** What a wrapper tells the plan about other credentials and JWTs. These are no gaps, because any hub stops at a gap that it does not know. */
export interface WrapperNotes {
  readonly refusesOthers?: boolean;
  readonly hasOtherLogins?: boolean;
  readonly signsJwts?: boolean;
}

export function toWrapperNotes(kinds: readonly string[]): WrapperNotes {
  return {
    ...(kinds.includes('declines') && { refusesOthers: true }),
    ...(kinds.includes('shares') && { hasOtherLogins: true }),
    ...(kinds.includes('signs') && { signsJwts: true }),
  };
}
