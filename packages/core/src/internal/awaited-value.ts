/** Rotations that wait for an issuer to create their new version. */

export * from '../rotation/model/awaited-value.ts';
export * from '../secret-kinds/issued-login/next-version.ts';
