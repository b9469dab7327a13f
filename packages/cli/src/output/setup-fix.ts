import type { Fix } from '@rollcall/core/internal/fixes';
import type { CredentialSource } from '../credentials/credential-file.ts';
import type { Entry } from '../proposal/propose.ts';

/** The command that sets up the issuer of a login. */
export function setupFix({ name, secret, isDatabaseOpen }: Entry, envFile: string): Fix {
  const { variables = [], database, issuer } = secret;
  const answered = isDatabaseOpen && database ? ['--database', database] : [];
  return {
    ...(issuer && { host: issuer }),
    command: 'agent issuer-setup',
    args: [name, '--env-file', envFile, '--variable', variables.join(), ...answered],
  };
}

/** After the import, a host that uses the login has it from the hub. */
export function withoutSource(fix: Fix, usedBy: readonly string[]): Fix {
  return usedBy.some((one) => one === 'all' || one === fix.host) ? { ...fix, args: fix.args.slice(0, 1) } : fix;
}

/** The same for a login that was imported by name. The setup cannot read a store, so it takes that login from standard input. */
export function namedSetupFix(name: string, host: string, source: CredentialSource): Fix {
  const { store, file, envFile, variable, secretField, database } = source;
  const place = store === undefined ? { file, 'env-file': envFile, variable } : { file: '-' };
  const flags = Object.entries({ ...place, 'secret-field': secretField, database });
  return {
    host,
    command: 'agent issuer-setup',
    args: [name, ...flags.flatMap(([flag, text]) => (text === undefined ? [] : [`--${flag}`, text]))],
  };
}
