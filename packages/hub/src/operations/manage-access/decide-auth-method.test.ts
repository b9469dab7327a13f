/** Rules about auth methods: which ones are valid, where the hub enforces them, and how it shows them. */
import type { IncomingMessage } from 'node:http';
import type { AuthMethod } from '@rollcall/core/auth-methods';
import { beforeEach, describe, expect, it } from 'vitest';
import { authenticate } from '../../access/authentication/authenticate.ts';
import { addExisting, heartbeatBody, joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { receiveHeartbeat } from '../heartbeat/heartbeat.ts';
import { whoAmI } from '../heartbeat/who-am-i.ts';
import { addHost } from '../join/add-host.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { importToken, OLD_TOKEN } from '../rotate/rotation.fixture.ts';
import { showHost } from '../show-fleet/show-host.ts';
import { clearAuthMethodRule, decideAuthMethodRule } from './decide-auth-method.ts';
import { issueHostToken } from './issue-host-token.ts';
import { listAuthMethodRows } from './show-auth-methods.ts';

const reason = 'every host has its own token';
let hub: TestHub;
let agent: TestHost;
let printerToken: string;
beforeEach(async () => {
  hub = await createTestHub();
  await importToken(hub, ['caller:old']);
  agent = await joinNew(hub, 'agent-7');
  printerToken = (await addHost(hub, { host: 'printer-1', token: true }, operator)).token ?? '';
});

const asSharedTokenCaller = (host?: string) => {
  const rawHeaders = ['X-Node-Token', OLD_TOKEN, ...(host === undefined ? [] : ['X-Rollcall-Host', host])];
  return authenticate(hub, { rawHeaders });
};
const asPrinter = async () => authenticate(hub, { rawHeaders: ['Authorization', `Bearer ${printerToken}`] });
const asAgent = async () =>
  authenticate(hub, {
    rawHeaders: ['Authorization', `Bearer ${agent.bearer()}`, 'X-Rollcall-Host', 'agent-7'],
  });
const tryEach = async () => [await codeOf(asSharedTokenCaller()), await codeOf(asPrinter()), await codeOf(asAgent())];
const YES = 'done';
const NO = 'unauthenticated';
const refuse = (authMethod: AuthMethod, more: { host?: string; exclude?: string[] } = {}) =>
  decideAuthMethodRule(hub, authMethod, { isAccepted: false, reason, ...more }, operator);
const accept = (authMethod: AuthMethod, host?: string) =>
  decideAuthMethodRule(
    hub,
    authMethod,
    { isAccepted: true, reason, ...(host === undefined ? {} : { host }) },
    operator,
  );

describe('an auth method that is denied for the fleet', () => {
  it('is rejected, even after a restart, until it is allowed again', async () => {
    expect(await tryEach()).toEqual([YES, YES, YES]);
    await refuse('shared-token', { exclude: ['agent-7', 'printer-1'] });
    expect(await tryEach()).toEqual([NO, YES, YES]);
    hub = await hub.restart();
    expect(await tryEach()).toEqual([NO, YES, YES]);
    await accept('shared-token');
    expect(await tryEach()).toEqual([YES, YES, YES]);
  });

  it('follows a rule that another process wrote', async () => {
    await refuse('shared-token', { exclude: ['printer-1'] });
    const other = await hub.restart();
    await decideAuthMethodRule(other, 'shared-token', { isAccepted: true, reason }, operator);
    expect(await codeOf(authenticate(other, { rawHeaders: ['X-Node-Token', OLD_TOKEN] }))).toBe(YES);
  });

  it('rejects a heartbeat if the auth method is denied before the body arrives', async () => {
    const heartbeat = (headers: readonly string[], between: () => Promise<unknown>) =>
      codeOf(
        receiveHeartbeat(hub, requestWith(headers), async () => {
          await between();
          return heartbeatBody(hub);
        }),
      );
    const printer = ['Authorization', `Bearer ${printerToken}`];
    const shared = ['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', 'agent-7'];
    const bearer = ['Authorization', `Bearer ${agent.bearer()}`, 'X-Rollcall-Host', 'agent-7'];
    const nothing = async () => undefined;
    expect([await heartbeat(shared, nothing), await heartbeat(printer, nothing)]).toEqual([YES, YES]);
    expect(await heartbeat(printer, () => refuse('host-token', { host: 'printer-1' }))).toBe(NO);
    expect(await heartbeat(shared, () => refuse('shared-token', { exclude: ['printer-1'] }))).toBe(NO);
    expect(await heartbeat(bearer, nothing)).toBe(YES);
  });

  it('does not affect shared tokens that are sent together with a host token, or probes of the hub', async () => {
    await createSecret(hub, { name: 'ci', usedBy: ['agent-7'] }, operator);
    await agent.heartbeat(hub);
    await refuse('shared-token', { exclude: ['printer-1'] });
    expect(await codeOf(agent.heartbeat(hub))).toBe(YES);
    const ask = (headers: Record<string, string>, raw: string[]) =>
      codeOf(whoAmI(hub, { headers, rawHeaders: raw, socket: { remoteAddress: '' } } as unknown as IncomingMessage));
    const plain = { 'x-node-token': OLD_TOKEN };
    expect(await ask(plain, ['X-Node-Token', OLD_TOKEN])).toBe(NO);
    expect(await ask({ ...plain, 'x-rollcall-probe': 'x' }, ['X-Node-Token', OLD_TOKEN])).toBe(NO);
    expect(await ask({ ...plain, 'x-rollcall-probe': hub.probes.mark }, ['X-Node-Token', OLD_TOKEN])).toBe(YES);
    const wrong = { ...plain, 'x-node-token': 'x', 'x-rollcall-probe': hub.probes.mark };
    expect(await ask(wrong, ['X-Node-Token', 'x'])).toBe(NO);
  });

  it('cannot lock out a host that is not excluded, whatever its status', async () => {
    await addExisting(hub, 'old-1');
    await addHost(hub, { host: 'invited' }, operator);
    expect(await codeOf(refuse('shared-token'))).toBe('auth_method_in_use');
    expect(await codeOf(refuse('shared-token', { exclude: ['old-1'] }))).toBe('auth_method_in_use');
    expect(await codeOf(refuse('shared-token', { exclude: ['old-1', 'unknown-host'] }))).toBe('exclude_unknown');
    expect(await tryEach()).toEqual([YES, YES, YES]);
    expect(await codeOf(refuse('shared-token', { exclude: ['old-1', 'printer-1'] }))).toBe(YES);
    await accept('shared-token');
    // A host that has used a host token needs no exclusion. Neither does an evicted host.
    await hostHeartbeat();
    await evictHost(hub, 'old-1', false, operator);
    expect(await codeOf(refuse('shared-token'))).toBe(YES);
  });

  it('cannot be the last one that identifies hosts, or the last auth method of a host', async () => {
    await refuse('mtls', { exclude: ['printer-1'] });
    const exclude = ['agent-7', 'printer-1'];
    expect(await codeOf(refuse('host-token', { exclude }))).toBe('no_auth_method_left');
    expect(await codeOf(refuse('host-token', { host: 'printer-1' }))).toBe(YES);
    await refuse('shared-token', { exclude });
    expect(await codeOf(refuse('host-token', { host: 'agent-7' }))).toBe('no_auth_method_left');
    expect(await tryEach()).toEqual([NO, NO, YES]);
  });
});

describe('a host override', () => {
  it('takes precedence over the fleet rule, for that host only', async () => {
    await addExisting(hub, 'old-1');
    await refuse('shared-token', { host: 'old-1' });
    expect([
      await codeOf(asSharedTokenCaller('old-1')),
      await codeOf(asSharedTokenCaller('other')),
      await codeOf(asSharedTokenCaller()),
    ]).toEqual([NO, YES, YES]);
    await accept('shared-token', 'old-1');
    await refuse('shared-token', { exclude: ['printer-1'] });
    expect([
      await codeOf(asSharedTokenCaller('old-1')),
      await codeOf(asSharedTokenCaller('other')),
      await codeOf(asSharedTokenCaller()),
    ]).toEqual([YES, NO, NO]);
    await clearAuthMethodRule(hub, 'shared-token', { host: 'old-1', reason }, operator);
    expect(await codeOf(asSharedTokenCaller('old-1'))).toBe(NO);
    expect(await codeOf(clearAuthMethodRule(hub, 'shared-token', { host: 'old-1', reason }, operator))).toBe(
      'auth_method_undecided',
    );
  });

  it('denies the issued and the derived tokens of that host', async () => {
    const { token } = await issueHostToken(hub, 'agent-7', operator);
    const both = async () => [
      await codeOf(agent.heartbeat(hub)),
      await codeOf(agent.heartbeat(hub, { bearer: token })),
    ];
    expect(await both()).toEqual([YES, YES]);
    await refuse('host-token', { host: 'agent-7' });
    expect([await both(), await tryEach()]).toEqual([
      [NO, NO],
      [YES, YES, NO],
    ]);
  });

  it('is deleted when the host is removed, but not when it is evicted', async () => {
    await refuse('host-token', { host: 'agent-7' });
    await evictHost(hub, 'agent-7', false, operator);
    expect((await listAuthMethodRows(hub)).exceptions).toHaveLength(1);
    await removeHost(hub, 'agent-7', operator);
    expect((await listAuthMethodRows(hub)).exceptions).toEqual([]);
    expect(await codeOf(accept('host-token', 'agent-7'))).toBe('host_unknown');
  });
});

describe('a rule about an auth method', () => {
  it('is shown with its reason, with exceptions for single hosts, and with the number of hosts that use each auth method', async () => {
    await hostHeartbeat();
    await addExisting(hub, 'old-1');
    await accept('shared-token', 'old-1');
    await refuse('shared-token');
    expect(await listAuthMethodRows(hub)).toMatchObject({
      authMethods: [
        { authMethod: 'shared-token', accepted: false, decidedFor: 'fleet', reason, hosts: 0 },
        { authMethod: 'host-token', accepted: true, decidedFor: 'default', since: null, hosts: 2 },
        { authMethod: 'mtls', accepted: true, hosts: 0 },
      ],
      neverSeen: 1,
      examined: 3,
      exceptions: [{ host: 'old-1', authMethod: 'shared-token', accepted: true, decidedFor: 'host' }],
    });
    expect((await showHost(hub, 'old-1')).authMethods[0]).toMatchObject({ accepted: true, decidedFor: 'host', reason });
    expect((await showHost(hub, 'agent-7')).authMethods[0]).toMatchObject({ accepted: false, decidedFor: 'fleet' });
    expect((await auditOf(hub)).slice(-2)).toEqual([
      'auth_method.accepted old-1 done',
      'auth_method.refused fleet done',
    ]);
  });

  it('needs a reason', async () => {
    const body = { isAccepted: false, reason: '  ', host: 'printer-1' };
    expect(await codeOf(decideAuthMethodRule(hub, 'host-token', body, operator))).toBe('malformed_request');
    expect(await codeOf(decideAuthMethodRule(hub, 'host-token', { ...body, reason }, operator))).toBe(YES);
  });
});

describe('a row that this hub did not write', () => {
  it.each<[string, string, AuthMethod, string[]]>([
    [
      'that accepts an auth method again',
      'update auth_policies set accepted = 1',
      'shared-token',
      ['unavailable', YES, YES],
    ],
    [
      'of another auth method',
      `update auth_policies set auth_method = 'host-token', accepted = 1`,
      'host-token',
      [YES, 'unavailable', 'unavailable'],
    ],
    [
      'with another reason',
      `update auth_policies set reason = 'an attacker wrote this'`,
      'shared-token',
      ['unavailable', YES, YES],
    ],
  ])('%s: the hub rejects that auth method until an operator decides again', async (_name, sql, authMethod, codes) => {
    await refuse('shared-token', { exclude: ['printer-1'] });
    hub.tamper(sql);
    hub = await hub.restart();
    expect(await tryEach()).toEqual(codes);
    const row = (await listAuthMethodRows(hub)).authMethods.find((one) => one.authMethod === authMethod);
    expect(row).toMatchObject({ accepted: null });
    expect(JSON.stringify(row)).not.toContain('attacker');
    await accept(authMethod);
    expect(await tryEach()).toEqual([YES, YES, YES]);
  });

  it('does not tell a sender without a valid token whether a host exists', async () => {
    hub.tamper(`insert into auth_policies values ('agent-7', 'shared-token', 1, 'x', 1, x'00')`);
    hub = await hub.restart();
    const send = (token: string, host: string) =>
      codeOf(authenticate(hub, { rawHeaders: ['X-Node-Token', token, 'X-Rollcall-Host', host] }));
    expect([await send('wrong', 'agent-7'), await send('wrong', 'unknown-host')]).toEqual([NO, NO]);
    expect([await send(OLD_TOKEN, 'agent-7'), await send(OLD_TOKEN, 'unknown-host')]).toEqual(['unavailable', YES]);
  });

  it('makes the hub answer 503 only to the host that the row belongs to', async () => {
    await refuse('host-token', { host: 'printer-1' });
    hub.tamper('update auth_policies set accepted = 1');
    hub = await hub.restart();
    expect(await tryEach()).toEqual([YES, 'unavailable', YES]);
    expect((await showHost(hub, 'printer-1')).unreadable).toEqual(['auth_policies']);
    await accept('host-token', 'printer-1');
    expect(await tryEach()).toEqual([YES, YES, YES]);
  });
});

/** The printer sends a heartbeat with its own token. */
async function hostHeartbeat(): Promise<void> {
  await receiveHeartbeat(hub, requestWith(['Authorization', `Bearer ${printerToken}`]), async () => heartbeatBody(hub));
}
