import { command as commandKind } from '../../settings.ts';
import type { StoreProvider } from '../../store-provider.ts';
import type { Commands } from './driver.ts';

const settings = {
  storeCommand: {
    key: 'store_command',
    kind: commandKind,
    about:
      'With `store: command`: the program that writes the value to your store. It receives the value on standard input, and runs without a shell.',
    example: '[/usr/bin/gh, secret, set, FLEET_TOKEN, --repo, example/deploy]',
    isAlternative: true,
  },
  storeReadCommand: {
    key: 'store_read_command',
    kind: commandKind,
    about:
      'With `store: command`: a program that prints the stored value, or nothing if no value is stored. Without this setting, the agent cannot read the value back, so writes are unverified.',
    example: '[/usr/local/bin/read-fleet-token]',
    isAlternative: true,
  },
} as const;

export const command: StoreProvider<'command', typeof settings, Commands> = {
  kind: 'command',
  title: 'store: command',
  capabilities: {
    wholeValue: true,
    servesVerifiers: false,
    conditionalWrite: false,
    earlierVersions: 'none',
    exactValues: false,
  },
  settings,
  problemsOf: ({ storeCommand }) => (storeCommand ? [] : [{ name: 'store', problem: 'requires store_command' }]),
  placeOf: ({ storeCommand: write = [], storeReadCommand: read }) => ({ write, ...(read && { read }) }),
  identityOf: ({ write }) => write,
  isWriteOnly: ({ read }) => read === undefined,
  open: async (commands, context) => (await import('./driver.ts')).openCommandStore(commands, context),
};
