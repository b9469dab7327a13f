export { dateCall } from '../secrets/evidence/date-call.ts';
