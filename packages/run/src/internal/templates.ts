/** The agent renders templates as the wrapper does. */
export { fillTemplate, listsAcceptedTokens, loadFilters } from '../templates/fill-template.ts';
