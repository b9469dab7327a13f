/** Rotations that use a second login only in passing. */
export * from '../issuers/old-password.ts';
export * from '../issuers/way-back.ts';
export * from '../rotation/model/legs.ts';
