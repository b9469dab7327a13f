/** For the agent's scan. */
export { type InnerToken, markInnerCopies } from '../search/inner-copies.ts';
