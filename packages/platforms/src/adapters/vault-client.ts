/**
 * An HTTP client for Vault or OpenBao, used for secret stores and KMS keys. It is configured with the same environment
 * variables as the `vault` command, such as `VAULT_ADDR` and `VAULT_NAMESPACE`. The code in `../vault/` obtains and
 * renews its token.
 */
import { sharedSessions } from '../shared-sessions.ts';
import { chooseTokens } from '../vault/choose-tokens.ts';
import type { VaultPorts, VaultRequest } from '../vault/ports.ts';
import {
  type Api,
  type CallOptions,
  callApi,
  type Environment,
  endpointOf,
  kindOfStatus,
  unreachable,
  withDeadline,
} from './call-api.ts';
import { loginScope } from './login-scope.ts';
import { readText, readTls } from './vault-files.ts';
import { keepRefusals } from './vault-refusals.ts';

export interface VaultClient {
  /**
   * Sends an authenticated request, and returns the whole response body. `path` is the part after `/v1/`, and must
   * already be escaped. Throws a `PlatformError`.
   */
  call<Answer>(method: string, path: string, body?: object, options?: VaultCallOptions): Promise<Answer>;
}

interface VaultCallOptions extends CallOptions {
  /**
   * The permission that the error tells the operator to grant if Vault denies the request. The default is `read` on the
   * path for a GET, and `update` for other methods.
   */
  readonly permission?: string;
}

/** The longest delay that `setTimeout` supports. Node fires a timer with a longer delay immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Returns the client that all stores and keys with this environment share. It renews its token even while idle. */
export const sharedVaultClient: (environment: Environment) => VaultClient = sharedSessions((environment) => {
  let timer: NodeJS.Timeout | undefined;
  return connectVault(environment, (ms, task) => {
    clearTimeout(timer);
    if (ms < Infinity) timer = setTimeout(task, Math.min(Math.max(ms, 0), MAX_TIMER_MS)).unref();
  });
});

/** Creates a client with its own login. The client calls `wakeAfter` to schedule the renewal of its token. */
export function connectVault(environment: Environment, wakeAfter: VaultPorts['wakeAfter']): VaultClient {
  const { isCommand = false, directory } = loginScope();
  const ports: VaultPorts = {
    environment,
    refused: keepRefusals(directory),
    send: (request) => send(environment, request, request.isHarmless ? { isHarmless: true } : {}),
    readText,
    monotonic: () => performance.now(),
    wakeAfter,
    warn: (message, cause) => loginScope().log?.warn(message, { cause }),
  };
  const tokens = chooseTokens(ports, isCommand);
  return {
    async call<Answer>(method: string, path: string, body?: object, options: VaultCallOptions = {}): Promise<Answer> {
      const { host } = new URL(addressOf(environment));
      const permission = options.permission ?? `${method === 'GET' ? 'read' : 'update'} on ${path.split('?')[0]}`;
      // The caller's signal and deadline cancel its own request and its wait for a login. The login itself continues.
      const work = (signal: AbortSignal): Promise<Answer> =>
        tokens.use((token) => send(environment, { method, path, body, token }, { ...options, signal, permission }));
      return withDeadline(work, options).catch((error: unknown) => {
        throw unreachable(`Vault at ${host}`, error);
      });
    },
  };
}

function addressOf(environment: Environment): string {
  return endpointOf('VAULT_ADDR', environment['VAULT_ADDR']);
}

async function send<Answer>(
  environment: Environment,
  { method, path, body, token }: VaultRequest,
  options: VaultCallOptions,
): Promise<Answer> {
  const url = `${addressOf(environment)}/v1/${path}`;
  const namespace = environment['VAULT_NAMESPACE'];
  const headers = {
    'content-type': 'application/json',
    'x-vault-request': 'true',
    ...(token ? { 'x-vault-token': token } : {}),
    ...(namespace ? { 'x-vault-namespace': namespace } : {}),
  };
  const tls = url.startsWith('https:') ? await readTls(environment) : undefined;
  options.signal?.throwIfAborted();
  return callApi(apiFor(options.permission), { method, url, body, tls, headers: async () => headers }, options);
}

function apiFor(permission: string | undefined): Api<{ errors?: string[] }> {
  return {
    name: 'Vault',
    // A standby that cannot forward a request redirects it to the active server.
    followsRedirect: true,
    publicFields: ['role', 'name', 'paths', 'x-vault-namespace', 'x-vault-request'],
    explain(status, { errors }) {
      const text = Array.isArray(errors) ? errors.join('; ') : '';
      if (text.includes('check-and-set parameter did not match')) return { kind: 'conflict', text };
      if (status === 403 && !text.includes('invalid token')) return { kind: 'denied', text, permission };
      // A replica answers 412 until it has caught up.
      return { kind: status === 412 ? 'throttled' : kindOfStatus(status), text };
    },
  };
}
