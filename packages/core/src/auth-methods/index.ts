/** Auth methods: how hosts authenticate, and which methods are accepted. */

export {
  type AuthMethod,
  authMethods,
  isAuthMethod,
  parseAuthMethod,
} from './auth-method.ts';
export { type ClientCertificate, isRenewalOverdue, judgeClientCertificate } from './client-certificate.ts';
export {
  type DisablingObservations,
  type DisablingProbe,
  type DisablingRequest,
  decideDisabling,
  decideDisablingDeadline,
  disabledBy,
  disablingOf,
  disablings,
  findDisablingBlockers,
  isDisabling,
} from './disabling.ts';
export {
  type AuthMethodPolicy,
  type AuthMethodRule,
  type AuthMethodVerdict,
  assertAuthMethodLeft,
  decideAuthMethod,
  decidedFor,
  isAccepted,
  noPolicy,
  ruleOf,
} from './policy.ts';
export { explainRefusal, type RefusalReason, refusalReasons } from './refusal-reason.ts';
export { type AuthMethodHost, hostsNeeding, isAffected, replacementsOf } from './standing.ts';
export * from './strongest-credential.ts';
