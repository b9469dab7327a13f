/** Rotations that use a second login only in passing. */

export * from '../rotation/model/passes.ts';
export type * from '../secret-kinds/issued-login/detour.ts';
export * from '../secret-kinds/issued-login/old-password.ts';
export * from '../secret-kinds/issued-login/second-pass.ts';
