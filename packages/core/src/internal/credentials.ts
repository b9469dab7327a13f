/** Credentials in the shapes in which people have them, and the logins in them. */
export { namesFor, partsOf, rankOf } from '../issuers/field-names.ts';
export * from '../issuers/login.ts';
export * from '../issuers/login-url.ts';
export * from '../issuers/parse-credential.ts';
export { type Members, type Shaped, shapedOf, UNNAMED, urlWithPassword } from '../issuers/shaped.ts';
export * from '../issuers/successor.ts';
export * from '../issuers/written-forms.ts';
