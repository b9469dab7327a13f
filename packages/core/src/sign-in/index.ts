/** Decisions about signing in to the dashboard. */
export { identifyByClaims, type OidcPolicy } from './claims.ts';
export { decideOrigin, isLoopbackName } from './origin.ts';
