/** Providers as the agent opens them, for `rollcall agent test-issuer`, `issuer-setup` and the contract suites. */
export { openSystemIssuer, systemContext } from '../adapters/issuers/system-issuers.ts';
export { testIssuer } from '../adapters/issuers/test-issuer.ts';
export { type CaseResult, runIssuerContract } from '../issuers/contract.ts';
export { followOrder } from '../issuers/follow-order.ts';
export { newJournal } from '../issuers/journal.ts';
