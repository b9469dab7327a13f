/** For the wrapper of `rollcall run`, which must not load the schemas. */
export * from '../network/caller-address.ts';
export * from '../network/token-placement.ts';
