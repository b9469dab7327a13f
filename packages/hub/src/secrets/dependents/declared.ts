/** The dependents that an operator has declared: issuers and verifier URLs. */
import { type Dependent, HEALTHY } from '@rollcall/core/internal/dependents';
import { verifierId } from '@rollcall/core/keys';
import type { Db } from '../../database/schema.ts';
import { awaitOrUnreadable, type Readable } from '../../database/trust-row.ts';
import type { Hub } from '../../hub.ts';
import {
  findIssuer,
  type IssuerRecord,
  isIssuerGone,
  isIssuerRetired,
  listIssuers,
  showIssuer,
} from '../issued-login/issuer-record.ts';
import { listVerifiers, listVerifiersBySecret } from '../probes/verifiers.ts';

type Deps = Pick<Hub, 'clock' | 'registry' | 'vault'>;

const DAMAGED = { host: null, pool: null, health: 'failing', problem: 'store_unreadable' } as const;
const IDLE = { host: null, pool: null, health: 'unknown', problem: 'verifier_idle' } as const;

export async function listDeclared(hub: Deps, db: Db, only?: string): Promise<Dependent[]> {
  const { vault } = hub;
  const issuers =
    only === undefined
      ? await listIssuers(db, vault)
      : [[only, await awaitOrUnreadable(findIssuer(hub, db, only))] as const];
  const verifiers =
    only === undefined
      ? await listVerifiersBySecret(db, vault)
      : [[only, await awaitOrUnreadable(listVerifiers(db, vault, only))] as const];
  return [
    ...verifiers.flatMap(([secret, list]): Dependent[] =>
      list === 'unreadable'
        ? [{ secret, kind: 'service', name: 'verifiers', ...DAMAGED }]
        : list.map(({ name }) => ({ secret, kind: 'service', name: verifierId(name), ...IDLE })),
    ),
    ...issuers.flatMap(([secret, record]) => (record && evaluateIssuer(hub, secret, record)) ?? []),
  ];
}

function evaluateIssuer(hub: Deps, secret: string, record: Readable<IssuerRecord>): Dependent | undefined {
  const named = { secret, kind: 'issuer', name: 'issuer' } as const;
  if (record === 'unreadable') return { ...named, ...DAMAGED };
  const { host, evidence } = record;
  const issuer = { ...named, host, pool: hub.registry.get(host)?.pool ?? null };
  if (isIssuerGone(hub, record))
    return isIssuerRetired(record)
      ? undefined
      : { ...issuer, health: 'orphaned', problem: 'issuer_gone', ...(evidence && { sinceMs: evidence.atMs }) };
  const { problemCode: problem, problem: cause } = showIssuer(secret, record, hub.clock.now()).issuer ?? {};
  // Unknown credentials do not keep the issuer from working, and have their own alert.
  if (problem === undefined || problem === 'unknown_credentials') return { ...issuer, ...HEALTHY };
  return { ...issuer, health: 'failing', problem, ...(problem === 'issuer_problem' && cause && { cause }) };
}
