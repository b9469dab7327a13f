/** Why an annotated Kubernetes Secret is not adopted. */
// biome-ignore format: one row, one line
export const adoptionRows = {
  // --- Adoption of Kubernetes Secrets
  adoption_invalid: [400, 2, 'The annotations of the Secret cannot be used.', 'Fix the problem that the Kubernetes Event on the Secret describes. See docs/guides/kubernetes-secrets.md.'],
  adoption_forbidden: [403, 1, 'No admin has allowed the hub to adopt this Kubernetes Secret as the secret that its annotation specifies.', 'Correct the name in rollcall/secret. Or ask an admin to list the Secret under adopt_from in the fleet file, with the agent under used_by.'],
  adoption_ambiguous: [409, 3, 'The hub has no value for this secret yet, and cannot choose one, because the Kubernetes Secret does not contain exactly one token.', 'Set the keys listed in rollcall/send and rollcall/accept to the one token that is in use.'],
  adoption_needs_issuer: [409, 3, 'The Secret contains a URL with login credentials. Rotating them requires an issuer, the agent component that changes credentials in the database.', 'Ask an admin to import it first: `rollcall secret import NAME --store URI --key KEY --issuer HOST --database postgres`, or with mysql, redis or other.'],
  adoption_of_password: [409, 3, 'The Secret contains the password of a login. Rotating it requires an issuer, the agent component that changes credentials in the system that checks them.', 'Make the pods read the user name from this Secret too, and list both keys in rollcall/send. An admin then imports them: `rollcall secret import NAME --store URI --key USER_KEY,PASSWORD_KEY --issuer HOST`. If the value is not the password of a login, or must never change, the admin declares its `use` in the fleet file.'],
  adoption_value_differs: [409, 3, 'The Kubernetes Secret contains a token that matches no version of the secret on the hub. Nothing was overwritten.', 'Check the annotations. To discard this token and use the hub’s value instead, set each annotated key to `rollcall-$(openssl rand -hex 16)`. The agent replaces that placeholder.'],
} as const;
