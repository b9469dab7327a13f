/** What a rotation asks of an issuer, and what it does with the value that the issuer has created. */

import { isRollcallError } from '@rollcall/core/errors';
import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import { loginTestSpreadMs } from '@rollcall/core/internal/login-test';
import { planRoom, returnsByDefault } from '@rollcall/core/internal/passes';
import type { OrderFacts } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import { auditChange, hubActor } from '../../audit/audit.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { findValueRequest, withoutValueRequest } from '../../legacy/value-request.ts';
import { findIssuer, type IssuerRecord, writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { readLogins } from '../../secrets/issued-login/old-passwords.ts';
import { policyOf } from '../../secrets/policy/policy.ts';
import { findRotation, listCompleted } from '../../secrets/rotation/rotations.ts';
import { decideStrictness, knownFacts } from '../../secrets/shared-tokens/strictness.ts';
import { refusedOf } from '../../secrets/versions/accepted-versions.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { assertRecordWritable, storeStart } from '../rotate/rotation.ts';
import { acceptValue, mayObtain } from './steps/obtain-value.ts';

type Deps = Using<'evidence' | 'keys'>;

/** An issuer creates nothing until it has destroyed what is due, so earlier ones are gone. */
const REPLACED_VERSIONS = 2;

export async function readOrderFacts(hub: Deps, db: Db, secret: string, issuer: IssuerRecord): Promise<OrderFacts> {
  const logins = await readLogins(hub, db, secret, issuer);
  const { versions, newest: rotation } = logins;
  const { destroy, displace } = planRoom(logins);
  const hasRoom = destroy.length + displace.length === 0;
  const isAsking = awaitsValue(rotation) && hasRoom && (await mayObtain(hub, db, rotation, issuer));
  return {
    versions,
    oldPasswords: issuer.oldPasswords,
    rotation,
    replaced: (await listCompleted(db, hub.vault, secret, REPLACED_VERSIONS)).map(({ from }) => from),
    revoked: refusedOf(versions, hub.trust),
    request: isAsking ? { id: rotation.id, isLeak: rotation.reason === 'leak' } : findValueRequest(hub, issuer),
    check: issuer.check,
    returns: returnsByDefault(issuer, rotation, policyOf(hub, secret).unattended === true),
    isStrict: !decideStrictness({ ...knownFacts(hub, secret), issuer }).hasOldIssuer,
    testSpreadMs: loginTestSpreadMs(hub.registry.size),
    heartbeatMs: hub.settings.heartbeatMs,
  };
}

/** Call after each report. `request`: that of the order which the report answers. */
export async function receiveValue(
  hub: Deps,
  secret: string,
  request: string | null,
  value: string | undefined,
): Promise<void> {
  if (request === null) return;
  const id = (await convertRequest(hub, secret)) ?? request;
  if (value === undefined) return;
  await hub.trust.testWrite();
  await commitOrRefuse(hub, async (tx, failure) => {
    const rotation = await findRotation(tx, hub.vault, secret);
    const issuer = await findIssuer(hub, tx, secret);
    if (issuer === undefined || !awaitsValue(rotation) || rotation.id !== id) return;
    // An order without the request may have left since, and the issuer then destroys the value.
    if (!(await mayObtain(hub, tx, rotation, issuer))) return;
    const action = failure === undefined ? 'issuer.created' : 'issuer.value_refused';
    await auditChange(hub, tx, hubActor, action, secret, { host: issuer.host });
    if (failure !== undefined) return writeIssuer(tx, hub.vault, secret, { ...issuer, failure });
    assertRecordWritable(hub, rotation.reason);
    await acceptValue(hub, tx, rotation, value);
  });
}

/** Turns a request that 0.3 has stored into a rotation, and returns its id. */
async function convertRequest(hub: Deps, secret: string): Promise<string | undefined> {
  if (findValueRequest(hub, await findIssuer(hub, hub.db, secret)) === undefined) return undefined;
  await hub.trust.testWrite();
  return commitOrRefuse(hub, async (tx, failure) => {
    const issuer = await findIssuer(hub, tx, secret);
    const request = findValueRequest(hub, issuer);
    if (issuer === undefined || request === undefined) return undefined;
    await writeIssuer(tx, hub.vault, secret, { ...withoutValueRequest(issuer), failure });
    return failure === undefined ? (await storeStart(hub, tx, request.input, request.actor)).id : undefined;
  });
}

/** If `write` refuses, it runs again with the reason. A fault of the hub is thrown, and the issuer repeats its report. */
function commitOrRefuse<T>(hub: Deps, write: (tx: Tx, failure?: string) => Promise<T>): Promise<T> {
  return commitChange(hub, write).catch((error: unknown) => {
    if (!isRollcallError(error) || error.row.status >= 500) throw error;
    const { cause } = error.details;
    const failure = `${error.code}: ${typeof cause === 'string' ? cause : error.row.text}`;
    return commitChange(hub, (tx) => write(tx, failure.slice(0, limits.placeCharacters)));
  });
}
