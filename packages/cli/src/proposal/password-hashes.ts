/** Recognizes a setting that contains the hash of a password instead of the password. */

const FORMS: readonly RegExp[] = [
  // crypt(3) and the PHC format, as in $6$, $2y$, $apr1$ and $argon2id$.
  /^\$(?:[1567yPH]|gy|2[abxy]|apr1|argon2(?:i|d|id)|scrypt|pbkdf2[\w-]*)\$\S{22,}$/,
  // The schemes of LDAP and Dovecot.
  /^\{(?:S?SHA\d*|S?MD5|CRYPT|ARGON2\w*|PBKDF2[\w-]*|\w+-CRYPT)\}.{22,}$/i,
  // Django, PostgreSQL, MySQL, and Tomcat's SALT$ITERATIONS$DIGEST.
  /^(?:pbkdf2_sha\d+\$\d+\$|SCRAM-SHA-256\$)\S{22,}$|^\*[\dA-F]{40}$|^[\da-f]{8,}\$\d+\$[\da-f]{32,}$/,
  // A salted SHA-1, as Transmission writes it.
  /^\{[\da-f]{40}[./\w]{8}$/,
];

/** Returns whether the value has the form of a password hash. A plain hexadecimal digest looks like a token, and does not count. */
export function isPasswordHash(value: string): boolean {
  return FORMS.some((form) => form.test(value));
}
