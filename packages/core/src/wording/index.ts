/** Text that the command line and the dashboard share. It runs in browsers, so it must not need Node. */

export { explanations, fillIn, templatesOf } from '../legacy/wording.ts';
export { judgePhase, needsFix } from '../rotation/model/verdict.ts';
export { formatAge, formatClock, formatInstant, formatSkew, formatSpan } from './age.ts';
export { describeOutcome } from './audit-outcome.ts';
export { describeIssuer } from './issuer.ts';
export { describeEnding, describeReverted, describeUnconfirmed } from './old-versions.ts';
export { countOf, fingerprintStart } from './phrases.ts';
export { printable } from './printable.ts';
export { nameOf, type Problem } from './problem.ts';
export { describeUsageGap } from './usage-gap.ts';
export { describeVerdict, describeWaiting } from './verdict.ts';
