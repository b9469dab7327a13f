/** Decides who a person is, and which roles they get, from the verified claims of an OpenID provider. */

export interface OidcPolicy<Role> {
  readonly nameClaim: string;
  readonly roleClaim: string;
  /** Values of the role claim, each with the role that it grants. */
  readonly roles: readonly (readonly [value: string, role: Role])[];
}

/** Visible ASCII only, so that one name cannot imitate another in the audit log. */
const NAME = /^[\x21-\x7e]{1,190}$/;

/** The prefix keeps these names apart from operators with tokens. Without a matching value, there is no role. */
export function identifyByClaims<Role>(
  claims: { readonly sub: string; readonly [claim: string]: unknown },
  { nameClaim, roleClaim, roles }: OidcPolicy<Role>,
): { readonly name: string; readonly roles: readonly Role[] } {
  // Many providers let people enter any email address.
  const claimed = nameClaim === 'email' && claims['email_verified'] !== true ? undefined : claims[nameClaim];
  const name =
    typeof claimed === 'string' && NAME.test(claimed)
      ? claimed
      : claims.sub.replace(/[^\x21-\x7e]/g, '?').slice(0, 190);
  const values: readonly unknown[] = [claims[roleClaim]].flat();
  return { name: `oidc:${name}`, roles: roles.filter(([value]) => values.includes(value)).map(([, role]) => role) };
}
