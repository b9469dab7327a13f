/** Errors of joining with a platform's identity. */
// biome-ignore format: one row, one line
export const jwtRows = {
  // --- Joining with a JWT
  jwt_rule_invalid: [400, 2, 'The pool\'s JWT rule is unsafe or incomplete.', 'Fix the problem shown under `reason`. See docs/guides/join-with-platform-identity.md.'],
  jwt_unavailable: [503, 1, 'The agent cannot get a JWT to join with.', 'Check jwt_file, jwt_command or jwt_from. The agent\'s log shows the cause.', 'retry'],
  jwt_refused: [401, 1, 'The hub refused the JWT.', 'See the cause on the hub: `rollcall pool show POOL`. The agent keeps trying.'],
  jwt_unsupported: [502, 1, 'This hub is too old to accept JWTs.', 'Upgrade the hub, or use a join token.'],
} as const;
