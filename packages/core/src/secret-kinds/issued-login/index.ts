/** Credentials that another system checks, and the issuers that manage them there. */
export { findIssuerBlockers } from '../../legacy/issuers.ts';
export * from './channel.ts';
export * from './evidence.ts';
export * from './fields.ts';
export * from './order.ts';
export * from './postgres-login.ts';
export * from './report.ts';
