/** Credentials in the shapes in which people have them, and the logins in them. */
export { namesFor, partsOf, rankOf } from '../secret-kinds/issued-login/field-names.ts';
export * from '../secret-kinds/issued-login/login.ts';
export * from '../secret-kinds/issued-login/login-url.ts';
export * from '../secret-kinds/issued-login/parse-credential.ts';
export { type Members, type Shaped, shapedOf, UNNAMED, urlWithPassword } from '../secret-kinds/issued-login/shaped.ts';
export * from '../secret-kinds/issued-login/successor.ts';
export * from '../secret-kinds/issued-login/written-forms.ts';
