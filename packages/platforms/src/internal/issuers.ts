export type * from '../issuer.ts';
export type { ServerFiles } from '../issuer-provider.ts';
export * from '../issuers/registry.ts';
export type * from '../log-follower.ts';
export { NotYet } from '../not-yet.ts';
export type * from '../own-refusals.ts';
