import type { IssuerProvider } from '../../issuer-provider.ts';
import { command as commandKind, trueOrFalse } from '../../settings.ts';

const settings = {
  command: {
    key: 'command',
    kind: commandKind,
    about: 'Your own program that creates and disables the credential. Test it with `rollcall agent test-issuer`.',
    example: '[/usr/local/bin/storage-keys]',
    isAlternative: true,
  },
  requireCoverage: {
    key: 'require_coverage',
    kind: trueOrFalse,
    about:
      'If true, the usage data from `command` counts as unverified unless the command states that the data covers all uses; false by default.',
    example: 'true',
    isAlternative: true,
  },
} as const;

export const command: IssuerProvider<typeof settings> = {
  settings,
  chosenBy: 'command',
  open: async (given, context) =>
    (await import('./driver.ts')).openCommandIssuer(given.command ?? [], context, given.requireCoverage),
};
