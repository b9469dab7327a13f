/** The agent renders templates as the wrapper does. */
export { bcryptWithSalt, loadBcrypt } from '../templates/bcrypt.ts';
export { fillTemplate, listsAcceptedTokens, loadFilters } from '../templates/fill-template.ts';
