/** What must hold before the issuer changes any account. */
import { type Account, ALTER_USER, hasPassword } from './accounts.ts';
import { type Grant, hasGlobal, readGrants } from './grants.ts';
import { fitting, type Session, show } from './sql.ts';

/** After a leak, somebody may have changed the password of the whole login. That passes too. */
export function assertOnePassword(accounts: readonly Account[], password: string): void {
  const unlocked = accounts.filter(({ isLocked }) => !isLocked);
  if (unlocked.length === 0)
    throw new Error(
      'all accounts of the login are locked; for each account that programs need, run ALTER USER with any new password and ACCOUNT UNLOCK',
    );
  const others = unlocked.filter((account) => !hasPassword(account, password));
  if (others.length === 0 || others.length === unlocked.length) return;
  const name = others[0]?.name;
  throw new Error(
    `${name} has a different password from the other accounts of this login; set the same password, rename the account, or run ${ALTER_USER} ${name} ACCOUNT LOCK`,
  );
}

/** `grants` are those of the login. `more` are further statements that the issuer's user needs. */
export async function assertCanAlter(
  session: Session,
  grants: readonly Grant[],
  more: readonly string[] = [],
): Promise<void> {
  const variables = await show(session, 'variables', ['read_only', 'strict_password_validation']);
  if (variables.get('read_only') !== 'OFF')
    throw new Error('the server is read-only; point the setting mysql at the primary');
  const validators = `select 1 from information_schema.plugins where plugin_type = 'PASSWORD VALIDATION' and plugin_status = 'ACTIVE'`;
  if (variables.get('strict_password_validation') === 'ON' && (await session.query(validators)).length > 0)
    throw new Error(
      'the server rejects hashed passwords, and would log plaintext passwords; set strict_password_validation=OFF',
    );
  const own = await readGrants(session);
  const isSystem = grants.some(({ what }) => what === 'SYSTEM_USER');
  const basics = ['CREATE USER', 'PROCESS', ...(isSystem ? ['SYSTEM_USER'] : [])].filter((one) => !hasGlobal(own, one));
  const steps = [...basics.map((one) => `GRANT ${one} ON *.* TO ${session.account}`), ...more];
  if (steps.length > 0) throw new Error(`the issuer lacks a privilege; run ${fitting(steps)}`);
}
