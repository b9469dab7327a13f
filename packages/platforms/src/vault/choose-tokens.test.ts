/** Hours in the life of a token, against a model of Vault. `tests/e2e/vault-login.test.ts` has the real server. */
import { FakeClock } from '@rollcall/core/testing';
import { describe, expect, it } from 'vitest';
import type { Environment } from '../proxy-choice.ts';
import { PlatformError } from '../secret-store.ts';
import { chooseTokens } from './choose-tokens.ts';
import type { VaultPorts, VaultRequest } from './ports.ts';

const MINUTE_MS = 60_000;
const APPROLE = { VAULT_ROLE_ID: 'role', VAULT_SECRET_ID_FILE: 'id' };

/** Tokens last 30 minutes, and each secret id works once. */
function setUp(environment: Environment, isCommand = false) {
  const clock = new FakeClock();
  const vault = { maxMs: Infinity, isSealed: false, isLocked: false, mayRenew: true, isProxy: false, failures: 0 };
  const secretIds = new Set(['first', 'second']);
  const tokens = new Map<string, { sinceMs: number; untilMs: number }>();
  const files = new Map([['id', 'first']]);
  const refused = new Set<string>();
  const warnings = [] as string[];
  function grant(token: string, sinceMs = clock.monotonic()): object {
    const untilMs = Math.min(clock.monotonic() + 30 * MINUTE_MS, sinceMs + vault.maxMs);
    tokens.set(token, { sinceMs, untilMs });
    const lease_duration = Math.floor((untilMs - clock.monotonic()) / 1000);
    return { auth: { client_token: token, renewable: true, lease_duration } };
  }
  async function answer({ path, token, body }: VaultRequest): Promise<unknown> {
    const denial = new PlatformError('denied', 'permission denied');
    if (vault.isSealed) throw new PlatformError('unreachable', 'Vault is sealed');
    if (path.endsWith('/login')) {
      if (vault.isLocked) throw denial;
      const { secret_id = '', jwt } = body as Record<string, string>;
      if (jwt || secretIds.delete(secret_id)) return grant(jwt ?? secret_id);
      vault.failures += 1;
      throw new PlatformError('refused', 'invalid role or secret ID');
    }
    if (!token && vault.isProxy) return 'proxy';
    const known = tokens.get(token ?? '');
    if (!token || !known || clock.monotonic() >= known.untilMs || path === 'forbidden') throw denial;
    if (path !== 'auth/token/renew-self') return token;
    if (!vault.mayRenew) throw denial;
    return grant(token, known.sinceMs);
  }
  let cancel: (() => void) | undefined;
  const ports: VaultPorts = {
    environment,
    refused: { find: (digest) => (refused.has(digest) ? 'forget it' : undefined), add: (one) => void refused.add(one) },
    send: answer as VaultPorts['send'],
    readText: async (path) => files.get(path) ?? '',
    monotonic: () => clock.monotonic(),
    wakeAfter(ms, task) {
      cancel?.();
      cancel = clock.after(ms, task);
    },
    warn: (_, cause) => void warnings.push(cause),
  };
  const source = chooseTokens(ports, isCommand);
  const call = (path = 'secret') => source.use((token) => answer({ method: 'GET', path, token }));
  const wait = (minutes: number) => clock.advance(minutes * MINUTE_MS);
  return { vault, tokens, files, warnings, grant, call, wait };
}

describe('a login', () => {
  it('serves concurrent callers, and outlasts an idle day', async () => {
    const { call, wait, vault } = setUp(APPROLE);
    expect(await Promise.all([call(), call()])).toEqual(['first', 'first']);
    await wait(24 * 60);
    expect([await call(), vault.failures]).toEqual(['first', 0]);
  });

  it.each([{ maxMs: 30 * MINUTE_MS }, { mayRenew: false }])('is repeated in time with %o', async (limit) => {
    const { call, wait, vault, files } = setUp(APPROLE);
    Object.assign(vault, limit);
    await call();
    files.set('id', 'second');
    await wait(19);
    expect(await call()).toBe('first');
    await wait(2);
    expect(await call()).toBe('second');
  });

  it('keeps the old token after a refusal, never repeats that secret id, and takes a new one at once', async () => {
    const { call, wait, vault, files, warnings } = setUp(APPROLE);
    vault.maxMs = 60 * MINUTE_MS;
    await call();
    await wait(59);
    expect(await call()).toBe('first');
    expect(warnings).toEqual([expect.stringContaining('VAULT_SECRET_ID_FILE')]);
    for (const minutes of [2, 16, 24 * 60]) {
      await wait(minutes);
      await expect(call()).rejects.toThrow('invalid role or secret ID');
    }
    files.set('id', 'second');
    expect([await call(), vault.failures]).toEqual(['second', 1]);
  });

  it.each([
    ['isSealed', 'sealed'],
    ['isLocked', 'sys/locked-users'],
  ] as const)('succeeds as soon as %s ends', async (state, text) => {
    const { call, vault } = setUp(APPROLE);
    vault[state] = true;
    await expect(call()).rejects.toThrow(text);
    vault[state] = false;
    expect(await call()).toBe('first');
  });

  it('is renewed after an outage that ends just before the token does', async () => {
    const { call, wait, vault } = setUp(APPROLE);
    await call();
    vault.isSealed = true;
    await wait(29.9);
    vault.isSealed = false;
    await wait(60);
    expect([await call(), vault.failures]).toEqual(['first', 0]);
  });

  it('spends a secret id for a revoked token, but not for a missing permission', async () => {
    const { call, wait, tokens, files } = setUp(APPROLE);
    await call();
    await wait(1);
    files.set('id', 'second');
    await expect(call('forbidden')).rejects.toThrow('restart Rollcall');
    expect(await call()).toBe('first');
    tokens.clear();
    expect(await Promise.all([call(), call()])).toEqual(['second', 'second']);
  });

  it('uses the service account token by default, and follows a denial with a new one', async () => {
    const { call, wait, files } = setUp({ VAULT_ROLE: 'hub' });
    const path = '/var/run/secrets/kubernetes.io/serviceaccount/token';
    files.set(path, 'old');
    expect(await call()).toBe('old');
    files.set(path, 'new');
    await wait(1);
    await expect(call('forbidden')).rejects.toMatchObject({ kind: 'denied' });
    expect(await call()).toBe('new');
  });
});

describe('a given token', () => {
  it.each([
    [false, 'given'],
    [true, 'expired'],
  ])('is renewed only by a daemon (command: %s)', async (isCommand, expected) => {
    const { call, wait, grant } = setUp({ VAULT_TOKEN: 'given' }, isCommand);
    grant('given');
    await call();
    await wait(120);
    expect(await call().catch(() => 'expired')).toBe(expected);
  });

  it('is read again after a denial', async () => {
    const { call, grant, files } = setUp({ VAULT_TOKEN_FILE: 'sink' });
    await expect(call()).rejects.toThrow('VAULT_TOKEN_FILE is empty');
    files.set('sink', 'revoked');
    const running = call();
    files.set('sink', 'new');
    grant('new');
    expect(await running).toBe('new');
  });

  it('comes from `vault login` only for a command, and gives way to a proxy', async () => {
    const command = setUp({ HOME: 'home' }, true);
    const daemon = setUp({ HOME: 'home' });
    await expect(command.call()).rejects.toThrow(/sent no token.*vault login/);
    for (const { files, grant } of [command, daemon]) {
      files.set('home/.vault-token', 'operator');
      grant('operator');
    }
    expect(await command.call()).toBe('operator');
    await expect(daemon.call()).rejects.toThrow(/sent no token.*VAULT_ROLE_ID/);
    command.tokens.clear();
    await expect(command.call()).rejects.toThrow('sent the token in ~/.vault-token');
    command.vault.isProxy = true;
    expect(await command.call()).toBe('proxy');
  });
});
