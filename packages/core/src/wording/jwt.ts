/** What `--jwt` cannot preserve. The front gives a JWT a new signature, and so a new text. */
export const REVOKED_JWTS: string =
  'If the program revokes a JWT by recording its full text, as n8n does at logout, the revoked JWT works again after the key is switched, until the JWT expires or its key is disabled.';
