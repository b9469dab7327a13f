/** The issuers that an agent runs. Only this file on the host says what they may change, never the hub. */

import { limits } from '@rollcall/core/limits';
import { issuerProviderOf, issuerProviders, issuerSettings } from '@rollcall/platforms/internal/issuers';
import { foreignSettings, joinWords, type SettingProblem, text } from '@rollcall/platforms/internal/settings';
import { duration } from './config-kinds.ts';
import { type ConfigList, type ItemOf, listOf } from './config-list.ts';
import { trueOrFalse } from './token-file-config.ts';

const LONGEST_TIMEOUT_MS = 60_000;

const table = {
  secret: {
    key: 'secret',
    kind: text('must be the name of a secret', (name) => /^[a-z0-9-]{1,64}$/.test(name)),
    about: 'The secret that this issuer manages.',
    example: 'app-db',
    isRequired: true,
  },
  ...issuerSettings,
  alternates: {
    key: 'alternate',
    kind: trueOrFalse,
    about:
      'Whether programs stay on the second login after a rotation. By default they return to the original login, with a new password. The exceptions are a secret that was imported before 0.4, and a PostgreSQL rotation that you advance yourself.',
    example: 'false',
  },
  timeoutMs: {
    key: 'timeout',
    kind: duration,
    about: 'How long one step may take; 30s by default, and at most 1m.',
    example: '30s',
  },
} as const;

export type IssuerConfig = ItemOf<typeof table>;

export const issuerList: ConfigList<IssuerConfig> = listOf(table, {
  maxItems: limits.issuersPerHost,
  problemsOf: (item) => problemsOf(item) as SettingProblem<keyof typeof table>[],
  build: (item) => item,
  problemsOfAll: (items) =>
    items.flatMap((item, index) => {
      const [conflict] = items.slice(0, index).flatMap((other) => conflictOf(item, other) ?? []);
      return conflict ? { index, ...conflict } : [];
    }),
});

export function problemsOfAddedIssuers(
  earlier: readonly IssuerConfig[] = [],
  added: readonly IssuerConfig[] = [],
): string[] {
  if (earlier.length + added.length > limits.issuersPerHost)
    return [`issuers: an agent can have at most ${limits.issuersPerHost}`];
  return added
    .flatMap((item) => earlier.flatMap((other) => conflictOf(item, other) ?? []))
    .map(({ name, problem }) => `issuers.${name}: ${problem}`);
}

function problemsOf(item: IssuerConfig): SettingProblem[] {
  const keyOf = ({ settings, chosenBy }: (typeof issuerProviders)[number]) => settings[chosenBy]?.key ?? chosenBy;
  const provider = issuerProviderOf(item);
  if (provider === undefined)
    return [{ name: 'secret', problem: `needs exactly one of ${joinWords(issuerProviders.map(keyOf), 'and')}` }];
  if ((item.timeoutMs ?? 0) > LONGEST_TIMEOUT_MS) return [{ name: 'timeoutMs', problem: 'must be at most 1m' }];
  return [...foreignSettings(item, provider, issuerProviders, keyOf), ...(provider.problemsOf?.(item) ?? [])];
}

function conflictOf(item: IssuerConfig, other: IssuerConfig): SettingProblem | undefined {
  if (item.secret === other.secret) return { name: 'secret', problem: 'is listed twice' };
  const provider = issuerProviderOf(item);
  return provider === issuerProviderOf(other) ? provider?.conflictOf?.(item, other) : undefined;
}
