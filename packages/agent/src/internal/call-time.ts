export { createTokenCounters } from '../listener/token-counters.ts';
export { UseDates } from '../services/date-uses.ts';
