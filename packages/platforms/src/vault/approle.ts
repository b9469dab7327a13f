/**
 * Logs in with AppRole, and never sends a refused secret id again. Vault counts the failures of all machines in a role,
 * and only a success or 15 minutes without a failure reset that count. So for any pause between retries, enough machines
 * lock the role: https://developer.hashicorp.com/vault/docs/concepts/user-lockout
 */
import { hash } from 'node:crypto';
import { isPlatformError, PlatformError } from '../secret-store.ts';
import { failIn, ignoreRefusal, type Login, sendLogin, withHint } from './auth-calls.ts';
import type { VaultPorts } from './ports.ts';

const WRAPPED = 'VAULT_WRAPPED_SECRET_ID_FILE';
/** Vault counts no other refusal, such as that of an address or of a role that is already locked. */
const COUNTED_REFUSAL = /invalid (?:role or )?secret[ _]id|invalid credentials/i;
const LOCKOUT_HINT =
  'check VAULT_AUTH_PATH, or unlock the role: `vault write -f sys/locked-users/MOUNT_ACCESSOR/unlock/ROLE_ID`';

export function createAppRoleLogin(ports: VaultPorts, roleId: string): Login {
  const { environment, refused } = ports;
  const mount = environment['VAULT_AUTH_PATH'] || 'approle';
  const variable = environment[WRAPPED] ? WRAPPED : 'VAULT_SECRET_ID_FILE';
  let unwrapped: { readonly text: string; readonly secretId: string } | undefined;
  /** The secret id of the last login, while its token may look it up. */
  let used: { readonly secretId: string; readonly role: string } | undefined;

  const digestOf = (secretId: string | undefined): string =>
    hash(
      'sha256',
      JSON.stringify([environment['VAULT_ADDR'], environment['VAULT_NAMESPACE'], mount, roleId, secretId]),
    );

  function assertNotRefused(digest: string): void {
    const undo = refused.find(digest);
    if (undo === undefined) return;
    throw new PlatformError(
      'refused',
      `auth/${mount}/login: invalid role or secret ID; put a new secret ID in ${variable}. Retries can lock the role; to allow one retry, ${undo}`,
    );
  }

  async function readSecretId(): Promise<string | undefined> {
    const path = environment[variable];
    // A role may be bound to addresses instead.
    if (!path) return undefined;
    const text = await ports.readText(path, variable);
    if (variable !== WRAPPED) return text;
    if (unwrapped?.text !== text)
      unwrapped = { text, secretId: await unwrap(ports, mount, text).catch(failIn(WRAPPED)) };
    return unwrapped.secretId;
  }

  return {
    async logIn() {
      const secretId = await readSecretId();
      const digest = digestOf(secretId);
      assertNotRefused(digest);
      try {
        const auth = await sendLogin(ports, mount, { role_id: roleId, secret_id: secretId });
        const role = auth.metadata?.role_name;
        used = secretId && role ? { secretId, role } : undefined;
        return auth;
      } catch (error) {
        if (!isPlatformError(error)) throw error;
        if (secretId && COUNTED_REFUSAL.test(error.message)) refused.add(digest);
        assertNotRefused(digest);
        throw error.kind === 'denied' ? withHint(error, LOCKOUT_HINT) : error;
      }
    },
    // Five machines that each fail once also lock the role. A lookup finds an expired id without a failed login.
    async isSafe(token) {
      if (used === undefined) return !environment[variable];
      const { secretId, role } = used;
      const path = `auth/${mount}/role/${encodeURIComponent(role)}/secret-id/lookup`;
      const answer = await ports
        .send<{ data?: { secret_id_num_uses: number } }>({
          method: 'POST',
          path,
          token,
          body: { secret_id: secretId },
          isHarmless: true,
        })
        .catch(ignoreRefusal);
      // 0 is unlimited.
      if (answer?.data) return answer.data.secret_id_num_uses === 0;
      used = undefined;
      if (answer !== undefined) refused.add(digestOf(secretId));
      return false;
    },
  };
}

/** A thief of a wrapping token can wrap its content again, but only under another creation path. */
async function unwrap({ send }: VaultPorts, mount: string, token: string): Promise<string> {
  type Wrapped = { data?: { creation_path?: string; secret_id?: string } };
  const about = await send<Wrapped>({ method: 'POST', path: 'sys/wrapping/lookup', body: { token }, isHarmless: true });
  const origin = /^(.+)\/role\/[^/]+\/(?:custom-)?secret-id$/.exec(about.data?.creation_path ?? '')?.[1];
  if (origin !== `auth/${mount}`)
    throw new PlatformError('misconfigured', `auth/${mount} did not create this wrapping token; replace the secret id`);
  return (await send<Wrapped>({ method: 'POST', path: 'sys/wrapping/unwrap', token, body: {} })).data?.secret_id ?? '';
}
