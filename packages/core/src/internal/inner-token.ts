/** For the command line and the dashboard. */
export { describeInnerToken, innerTokenFix } from '../wording/inner-token.ts';
