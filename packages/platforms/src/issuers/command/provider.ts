import type { IssuerProvider } from '../../issuer-provider.ts';
import { command as commandKind, trueOrFalse } from '../../settings.ts';

const settings = {
  command: {
    key: 'command',
    kind: commandKind,
    about: 'A program that manages the credential. Test it with `rollcall agent test-issuer`.',
    example: '[/usr/local/bin/storage-keys]',
    isAlternative: true,
  },
  requireCoverage: {
    key: 'require_coverage',
    kind: trueOrFalse,
    about:
      'Treat the usage data of `command` as unverified unless it states that it covers all uses; false by default.',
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
