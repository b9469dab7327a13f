export * from '../run/claims.ts';
export * from '../run/evaluate-processes.ts';
export * from '../run/holding.ts';
export * from '../run/port-claims.ts';
export * from '../run/program-claims.ts';
export * from '../run/programs.ts';
export { parseReadyRequest, READY_METHODS } from '../run/ready-request.ts';
export * from '../run/reencryption.ts';
