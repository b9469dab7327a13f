export type * from '../issuer.ts';
export type { IssuerContext, IssuerProvider, ServerFiles } from '../issuer-provider.ts';
export { type Administrator, type Preparation, type Remarks, type Repair, SetupRefusal } from '../issuer-setup.ts';
export * from '../issuers/registry.ts';
export type * from '../log-follower.ts';
export { NotYet } from '../not-yet.ts';
export type * from '../own-refusals.ts';
