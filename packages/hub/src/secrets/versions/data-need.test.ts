/** Each way in which a hub could end a secret that only looks like a key. A token is the control. */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { planSetup } from '../../operations/apply/plan-setup.ts';
import { containHost } from '../../operations/contain/contain-host.ts';
import { continueCompromises } from '../../operations/contain/continue-compromises.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { declareSecret } from '../../operations/manage-secrets/declare-secret.ts';
import { destroyDisabledVersion, enableVersion } from '../../operations/manage-secrets/disabled-versions.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import type { StartInput } from '../rotation/rotator.ts';
import { dataNeedOf } from './data-need.ts';

const KEY = 'q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA=';
let hub: TestHub;
let host: TestHost;

beforeEach(async () => {
  hub = await createTestHub({ ask: { replica: (text) => probeHub(hub, text) } });
  host = await joinNew(hub, 'a');
  await importAs('app', 'APP_KEY', KEY);
  await importAs('api', 'API_TOKEN', `x${KEY}`);
  await pass(0);
});

function importAs(name: string, variable: string, text: string): Promise<unknown> {
  return createSecret(hub, { name, variable, value: encodeBase64url(utf8(text)), usedBy: ['all'] }, operator);
}

async function pass(ms: number): Promise<void> {
  await hub.wall.advance(ms);
  for (let idle = 0; idle < 3; idle = (await stepRotations(hub)) ? 0 : idle + 1) {
    await hub.wall.advance(1_000);
    await host.heartbeat(hub);
    await observeRotations(hub, new AbortController().signal);
  }
}

async function leak(...secrets: string[]): Promise<void> {
  for (const secret of secrets) await rotateSecret(hub, { secret, ...asLeak(), auto: 'all' });
  await pass(0);
  await pass(HOUR_MS);
}

const asLeak = (): Partial<StartInput> => ({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
const firstOf = (secret: string): string | undefined => hub.secrets.versions(secret)[0]?.state;
const enable = (): Promise<string> => codeOf(enableVersion(hub, 'app', { version: 1, forMs: HOUR_MS }, operator));

describe('a likely key', () => {
  it('outlasts a leak and the retention period, and can read its data again once it is declared', async () => {
    await leak('app', 'api');
    await pass(31 * 24 * HOUR_MS);
    expect([firstOf('app'), firstOf('api'), await enable()]).toEqual(['disabled', 'destroyed', 'version_leaked']);
    await declareSecret(hub, 'app', { use: 'encrypts', list: 'comma' }, operator);
    expect(await enable()).toBe('done');
    await pass(0);
    expect(host.tokens.get('app')?.accept.map(({ version }) => host.tokenText('app', version))).toContain(KEY);
  });

  it.each([
    ['destroys it', () => destroyDisabledVersion(hub, 'app', 1, operator)],
    ['declares it as sent', () => declareSecret(hub, 'app', { use: 'sent' }, operator)],
  ])('ends when a person %s', async (_what, command) => {
    await leak('app');
    await command();
    await pass(31 * 24 * HOUR_MS);
    expect(firstOf('app')).toBe('destroyed');
  });

  it('stays one after a token has replaced the value that gave it away', async () => {
    await importAs('shop', 'SHOP', `base64:${KEY}`);
    await declareSecret(hub, 'shop', { format: 'rcf' }, operator);
    await leak('shop');
    await pass(31 * 24 * HOUR_MS);
    expect(firstOf('shop')).toBe('disabled');
  });

  it('stays one if the row of its variable is damaged', async () => {
    await hub.db.updateTable('meta').set({ value: 'API_TOKEN' }).where('key', '=', 'variable app').execute();
    await hub.secrets.reload();
    expect([dataNeedOf(hub, 'app'), dataNeedOf(hub, 'api')]).toEqual(['likely', 'none']);
  });

  it.each([false, true])(
    'waits for a person after a compromise, and delays nothing else (rotating: %s)',
    async (isRotating) => {
      if (isRotating) await rotateSecret(hub, { secret: 'app' });
      const before = hub.secrets.rotation('app');
      await joinNew(hub, 'b');
      await containHost(hub, 'b', {}, operator);
      await continueCompromises(hub);
      expect([hub.registry.get('b')?.status, hub.secrets.rotation('api')?.reason]).toEqual(['evicted', 'leak']);
      expect([hub.secrets.rotation('app')?.id, hub.secrets.rotation('app')?.terms]).toEqual([
        before?.id,
        before?.terms,
      ]);
      await declareSecret(hub, 'app', { use: 'sent' }, operator);
      await continueCompromises(hub);
      expect(hub.secrets.rotation('app')?.terms.deadlineMs).toBeGreaterThan(0);
    },
  );

  it('is not overwritten on a host that is ahead', async () => {
    const held = { epoch: 1, revision: 9 };
    await host.heartbeat(hub, { body: { held: { app: held, api: held } } });
    const start = (secret: string, terms: Partial<StartInput>) => codeOf(rotateSecret(hub, { secret, ...terms }));
    expect([
      await start('app', { overwrite: true }),
      await start('app', asLeak()),
      await start('api', asLeak()),
    ]).toEqual(['key_not_overwritten', 'key_not_overwritten', 'done']);
  });

  it('is not pruned', async () => {
    const body = { file: { version: 1, secrets: {} }, prune: true } as const;
    const { mistakes } = await planSetup(hub, body, { ...operator, role: 'admin' });
    expect(mistakes.map(({ path }) => path)).toEqual([['secrets', 'app']]);
  });

  it('is marked for hosts, unless it only signs', async () => {
    expect(['app', 'api'].map((secret) => host.tokens.get(secret)?.mayEncrypt)).toEqual([true, undefined]);
    await declareSecret(hub, 'app', { use: 'signs', lifetime: '1h' }, operator);
    await pass(0);
    expect(host.tokens.get('app')?.mayEncrypt).toBe(false);
  });
});
