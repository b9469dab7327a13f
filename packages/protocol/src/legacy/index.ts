/** The words of release e74c039 that more than one program translates. */
export { renamedSettings } from './settings.ts';

/** Phases, and the value of `auto` that names one. */
export const renamedPhases: ReadonlyMap<string, string> = new Map([
  ['widening', 'accept'],
  ['rolling', 'switch'],
  ['proving', 'observe'],
  ['narrowing', 'disable'],
  ['to_narrowing', 'to_disable'],
]);

export const renamedRungs: ReadonlyMap<string, string> = new Map([
  ['fleet-token', 'shared-token'],
  ['derived', 'host-token'],
]);

/** Rotations that disable an auth method. */
export const renamedRotations: ReadonlyMap<string, string> = new Map([
  ['rung:fleet-token', 'auth-method:shared-token'],
]);

/** These rungs are one auth method now. Refusing one of them would also lock out the hosts that use the other. */
export const mergedRungs = {
  names: ['host-token', 'derived', 'rung:host-token'] as readonly unknown[],
  hint: 'Issued and derived host tokens belong to the same auth method. To refuse both, run `rollcall disable host-token`.',
};
