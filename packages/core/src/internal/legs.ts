/** Rotations that use a second login only in passing. */
export type * from '../issuers/detour.ts';
export * from '../issuers/old-password.ts';
export * from '../issuers/way-back.ts';
export * from '../rotation/model/legs.ts';
