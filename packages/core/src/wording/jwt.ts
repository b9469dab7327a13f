/** What `--jwt` cannot preserve. The front gives a JWT a new signature, and so a new text. */
export const REVOKED_JWTS: string =
  'If the program revokes a JWT by its whole text, as n8n does at logout, that JWT works again after a switch, until it expires or its key ends.';
