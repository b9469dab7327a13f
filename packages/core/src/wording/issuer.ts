/** The state of an issuer in words. */
import { formatAge } from './age.ts';

interface IssuerRow {
  readonly host: string;
  readonly kind?: string;
  readonly reportedAt?: string;
  readonly requestedAt?: string;
}

const kinds: ReadonlyMap<string | undefined, string> = new Map([
  ['postgres', 'PostgreSQL'],
  ['command', 'command'],
  ['manual', 'manual, tested by the agent'],
]);

export function describeIssuer({ host, kind, reportedAt, requestedAt }: IssuerRow, nowMs: number): string {
  if (reportedAt === undefined) return `on ${host}, has not reported yet`;
  const request = requestedAt === undefined ? '' : `; asked for a new version ${formatAge(requestedAt, nowMs)}`;
  return `${kinds.get(kind) ?? kind} on ${host}, reported ${formatAge(reportedAt, nowMs)}${request}`;
}

/** The names of database products, by the kind of their issuer. */
export const databases: ReadonlyMap<string | undefined, string> = new Map([
  ['postgres', 'PostgreSQL'],
  ['mysql', 'MySQL'],
  ['redis', 'Redis'],
]);
