/** The issuers of all secrets, for metrics and the webhook. */
import type { IssuerRow } from '@rollcall/protocol';
import type { Caches } from '../../hub.ts';
import { listDeclared } from '../../secrets/dependents/declared.ts';
import { listIssuers, showIssuer } from '../../secrets/issued-login/issuer-record.ts';

interface IssuerHealth extends Partial<Pick<IssuerRow, 'host' | 'unknownCredentials'>> {
  /** Why the next rotation would get no value. */
  readonly fault: 'issuer_silent' | 'issuer_problem' | null;
}

/** By secret. An issuer with a damaged record counts as failing. */
export async function listIssuerStates(hub: Caches): Promise<ReadonlyMap<string, IssuerHealth>> {
  const records = new Map(await listIssuers(hub.db, hub.vault));
  const states = new Map<string, IssuerHealth>();
  for (const { kind, secret, problem } of await listDeclared(hub, hub.db)) {
    if (kind !== 'issuer') continue;
    const record = records.get(secret);
    const row = record === 'unreadable' ? undefined : showIssuer(secret, record, hub.clock.now()).issuer;
    states.set(secret, { ...row, fault: faultOf(problem) });
  }
  return states;
}

function faultOf(problem: string | null): IssuerHealth['fault'] {
  if (problem === null) return null;
  return problem === 'issuer_silent' || problem === 'issuer_gone' ? 'issuer_silent' : 'issuer_problem';
}
