/** The checks of stores, issuers and KMS keys in `rollcall doctor`. */
export { evaluatePlatforms } from '../monitoring/evaluate-platforms.ts';
export type * from '../monitoring/platform-checks.ts';
