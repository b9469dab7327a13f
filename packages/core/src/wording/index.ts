/** Text that the command line and the dashboard share. It runs in browsers, so it must not need Node. */

export { judgePhase, needsFix } from '../rotation/model/verdict.ts';
export { formatAge, formatClock, formatInstant, formatSkew, formatSpan } from './age.ts';
export { describeOutcome } from './audit-outcome.ts';
export { explanations } from './explanations.ts';
export { describeIssuer } from './issuer.ts';
export { describeEnding, describeReverted, describeUnconfirmed } from './old-versions.ts';
export { countOf, fingerprintStart } from './phrases.ts';
export { printable } from './printable.ts';
export { fillIn, nameOf, type Problem, templatesOf } from './problems.ts';
export { describeUsageGap } from './usage-gap.ts';
export { describeVerdict, describeWaiting } from './verdict.ts';
