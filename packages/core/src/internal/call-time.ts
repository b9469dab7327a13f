export * from '../rotation/callers/call-time.ts';
export { SERVICE_LAG_MS } from '../rotation/evidence/callers.ts';
