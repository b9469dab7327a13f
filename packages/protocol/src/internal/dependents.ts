/** What depends on a secret. */
export type { DependentRow } from '../fleet/dependent-row.ts';
export type { RetireDependentsBody } from '../secrets/secret-routes.ts';
