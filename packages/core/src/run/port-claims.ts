/** What the claims of a wrapper about its ports mean for rotations, on a host and in a pod. */

/** These become unverified items. The most urgent comes first, because a status shows only one. */
export const portGaps = [
  ['drops', 'callers_dropped'],
  ['misplaced', 'token_misplaced'],
  ['keeps', 'token_kept'],
  ['unread', 'requests_unread'],
  ['bypassed', 'front_bypassed'],
  ['exposed', 'backend_exposed'],
  ['unlisted', 'backend_unknown'],
] as const;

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
