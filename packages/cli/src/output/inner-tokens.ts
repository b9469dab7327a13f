/** Says which daemons still take an old version as their inner token, and how to end that. */
import { describeInnerToken, innerTokenFix } from '@rollcall/core/internal/inner-token';
import { printable } from '@rollcall/core/wording';
import type { SecretRow, ServiceStatus } from '@rollcall/protocol';
import { formatNames, type View, wrap } from './page.ts';

type Rows = SecretRow['innerTokens'];
type LocalService = Pick<ServiceStatus, 'name' | 'secret'> & { readonly retiredInnerVersion?: number | undefined };

export function describeInnerTokens(secret: string, rows: Rows = []): string[] {
  return rows.map(({ version, services, isRetired }) =>
    printable(describeInnerToken(secret, version, formatNames(services), isRetired)),
  );
}

export function formatInnerTokens(secret: string, rows: Rows, view: View): string[] {
  return withFix(describeInnerTokens(secret, rows), view);
}

export function describeLocalInnerTokens(services: readonly LocalService[] = []): string[] {
  return services.flatMap(({ name, secret, retiredInnerVersion: version }) =>
    version === undefined ? [] : printable(describeInnerToken(secret, version, name, true)),
  );
}

export function formatLocalInnerTokens(services: readonly LocalService[], view: View): string[] {
  return withFix(describeLocalInnerTokens(services), view);
}

function withFix(facts: readonly string[], { style, width }: View): string[] {
  if (facts.length === 0) return [];
  return ['', ...facts.flatMap((fact) => wrap(fact, width)).map(style.warn), ...wrap(innerTokenFix, width)];
}
