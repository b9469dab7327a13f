/** Decides who a person is, and which roles they get, from the verified claims of an OpenID provider. */

export interface OidcPolicy<Role> {
  readonly nameClaim: string;
  readonly roleClaim: string;
  /** Values of the role claim, each with the role that it grants. */
  readonly roles: readonly (readonly [value: string, role: Role])[];
}

/** Visible ASCII only, so that one name cannot imitate another in the audit log. */
const NAME = /^[\x21-\x7e]{1,190}$/;

/** The prefixes keep names, subject ids and operators with tokens apart. Without a matching value, there is no role. */
export function identifyByClaims<Role>(
  claims: { readonly sub: string; readonly [claim: string]: unknown },
  { nameClaim, roleClaim, roles }: OidcPolicy<Role>,
): { readonly name: string; readonly roles: readonly Role[] } {
  // Many providers let people enter any email address.
  const read = (claim: string) => (claim === 'email' && claims['email_verified'] !== true ? undefined : claims[claim]);
  const claimed = read(nameClaim);
  const name =
    typeof claimed === 'string' && NAME.test(claimed)
      ? `oidc:${claimed}`
      : `oidc-subject:${claims.sub.replace(/[^\x21-\x7e]/g, '?').slice(0, 180)}`;
  const values: readonly unknown[] = [read(roleClaim)].flat();
  return { name, roles: roles.filter(([value]) => values.includes(value)).map(([, role]) => role) };
}
