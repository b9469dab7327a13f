/** Random host tokens, which the hub finds by a keyed digest. */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { utf8 } from '@rollcall/core/bytes';
import { encodeToken, parseToken } from '@rollcall/core/keys';
import { beforeEach, describe, expect, it } from 'vitest';
import { beforeWrites, transact } from '../../database/transaction.ts';
import { readHost } from '../../fleet/hosts/host-rows.ts';
import { findPin } from '../../fleet/pins/host-keys.ts';
import {
  attackerBearer,
  createHostKey,
  createTestHost,
  heartbeatBody,
  joinNew,
  requestWith,
  type TestHost,
} from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { receiveHeartbeat } from '../../operations/heartbeat/heartbeat.ts';
import { addHost, rejoinHost } from '../../operations/join/add-host.ts';
import { createHostToken, issueHostToken, revokeHostToken } from '../../operations/manage-access/issue-host-token.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { resumeHost, suspendHost, unbanHost } from '../../operations/manage-hosts/suspend-host.ts';
import { acceptFirstUse } from '../../operations/pin-keys/accept-first-use.ts';
import { approvePin } from '../../operations/pin-keys/decide-pin.ts';
import { importToken, OLD_TOKEN } from '../../operations/rotate/rotation.fixture.ts';
import { listHosts, showHost } from '../../operations/show-fleet/show-host.ts';
import { emptyReport } from '../../secrets/evidence/host-reports.ts';
import { type AuthenticatedHost, authenticate } from '../authentication/authenticate.ts';

const ID = 'printer-1';
let hub: TestHub;
let host: TestHost;
let token: string;
beforeEach(async () => {
  hub = await createTestHub();
  token = (await addHost(hub, { host: ID, token: true }, operator)).token ?? '';
  host = createTestHost(ID);
});

async function sendHeaders(...rawHeaders: string[]): Promise<AuthenticatedHost> {
  return (await authenticate(hub, { rawHeaders })) as AuthenticatedHost;
}

const send = (text = token) => sendHeaders('Authorization', `Bearer ${text}`);
const heartbeat = (changes: Parameters<TestHost['heartbeat']>[1] = {}) =>
  host.heartbeat(hub, { bearer: token, ...changes });
const rowOf = async (id = ID) => (await listHosts(hub)).hosts.find((row) => row.id === id);
const tokensOf = async (id = ID) => (await showHost(hub, id)).tokens;

describe('a random host token', () => {
  it('authenticates its host, with or without the id of the host', async () => {
    expect(parseToken('rch', token)).toHaveLength(32);
    expect(await send()).toMatchObject({ entry: { id: ID }, authMethod: 'host-token', version: null, incarnation: 1 });
    expect(await sendHeaders('X-Rollcall-Host', ID, 'authorization', `Bearer ${token}`)).toMatchObject({
      entry: { id: ID },
    });
    expect([...hub.counts.read('auth')]).toEqual([['ok', 2]]);
  });

  it('costs few transactions when many hosts start at once, and none after a restart', async () => {
    const tokens = new Map<string, string>();
    for (let n = 0; n < 30; n += 1)
      tokens.set(`crowd-${n}`, (await addHost(hub, { host: `crowd-${n}`, token: true }, operator)).token ?? '');
    const countWrites = async (at: TestHub): Promise<number> => {
      let writes = 0;
      beforeWrites(at.db, async () => (writes += 1));
      await Promise.all(
        [...tokens].map(([id, bearer]) =>
          createTestHost(id).heartbeat(at, { bearer, body: { hostKey: undefined as never } }),
        ),
      );
      return writes;
    };
    expect(await countWrites(hub)).toBeLessThanOrEqual(3);
    expect((await auditOf(hub)).filter((record) => record.startsWith('host.token_seen'))).toHaveLength(30);
    expect(await countWrites(await hub.restart())).toBe(0);
  });

  it('updates the liveness of its host, but proves no master key version', async () => {
    expect(await heartbeat()).toMatchObject({ pin: { state: 'not_accepted' }, deliveries: [] });
    expect(await rowOf()).toMatchObject({ fresh: true, authMethod: 'host-token', proven: {}, pin: null });
    expect(await codeOf(heartbeat({ bearer: `${token}x` }))).toBe('unauthenticated');
  });

  it.each<[string, () => string[], string]>([
    [
      'another value',
      () => ['Authorization', `Bearer ${encodeToken('rch', new Uint8Array(32).fill(7))}`],
      'unauthenticated',
    ],
    ['missing characters', () => ['Authorization', `Bearer ${token.slice(0, -2)}`], 'unauthenticated'],
    [
      'its value as a derived token',
      () => ['Authorization', `Bearer rcb_${token.slice(4)}`, 'X-Rollcall-Host', ID],
      'unauthenticated',
    ],
    [
      'its value as an operator token',
      () => ['Authorization', `Bearer rco_${token.slice(4)}`, 'X-Rollcall-Host', ID],
      'unauthenticated',
    ],
    ['another scheme', () => ['Authorization', `Basic ${token}`], 'unauthenticated'],
    [
      'the same header twice',
      () => ['Authorization', `Bearer ${token}`, 'Authorization', `Bearer ${token}`],
      'unauthenticated',
    ],
    ['a malformed id', () => ['Authorization', `Bearer ${token}`, 'X-Rollcall-Host', 'a/b'], 'unauthenticated'],
    [
      'the id of another host',
      () => ['Authorization', `Bearer ${token}`, 'X-Rollcall-Host', 'agent-7'],
      'host_mismatch',
    ],
    [
      'the id of an unknown host',
      () => ['Authorization', `Bearer ${token}`, 'X-Rollcall-Host', 'unknown-host'],
      'host_mismatch',
    ],
  ])('with %s is rejected', async (_name, headers, code) => {
    await joinNew(hub, 'agent-7');
    expect(await codeOf(sendHeaders(...headers()))).toBe(code);
    expect(await codeOf(send())).toBe('done');
  });

  it('is rejected if the body names another host, and changes neither host', async () => {
    await joinNew(hub, 'agent-7');
    const before = await rowOf('agent-7');
    expect(await codeOf(heartbeat({ body: { host: 'agent-7' } }))).toBe('host_mismatch');
    expect([await rowOf('agent-7'), (await rowOf())?.lastSeenAt]).toEqual([before, null]);
    expect(await codeOf(heartbeat({ body: { host: ID } }))).toBe('done');
  });

  it('is rejected if the request names a host that it was not issued for', async () => {
    const agent = await joinNew(hub, 'agent-7');
    const { token: own } = await issueHostToken(hub, 'agent-7', operator);
    expect(await sendHeaders('Authorization', `Bearer ${own}`)).toMatchObject({ entry: { id: 'agent-7' } });
    expect(await codeOf(host.heartbeat(hub, { bearer: own }))).toBe('host_mismatch');
    expect(await codeOf(agent.heartbeat(hub))).toBe('done');
  });
});

describe('a rejection', () => {
  const asked: string[] = [];
  const watch = (what: string, ask: () => Promise<void>) => async () => {
    asked.push(what);
    await ask();
  };

  it('always causes the same database queries and the same number of digests', async () => {
    await addHost(hub, { host: 'gone', token: true }, operator);
    const gone = (await issueHostToken(hub, 'gone', operator)).token;
    await suspendHost(hub, 'gone', operator);
    let digests = 0;
    const count = (digest: Uint8Array) => {
      digests += 1;
      return digest;
    };
    const watched = {
      ...hub,
      vault: { ...hub.vault, digest: (bytes: Uint8Array) => count(hub.vault.digest(bytes)) },
      registry: { ...hub.registry, catchUp: watch('registry', hub.registry.catchUp) },
      secrets: { ...hub.secrets, catchUp: watch('secrets', hub.secrets.catchUp) },
    } as TestHub;
    const texts = [gone, encodeToken('rch', new Uint8Array(32)), 'rch_', `rch_${'x'.repeat(2_000)}`, `${token}x`];
    for (const text of texts) {
      asked.length = 0;
      digests = 0;
      const request = { rawHeaders: ['Authorization', `Bearer ${text}`] };
      expect(await codeOf(() => authenticate(watched, request))).toBe('unauthenticated');
      expect([asked, digests]).toEqual([['secrets', 'registry'], 3]);
    }
    expect(hub.counts.read('auth').get('refused')).toBe(texts.length);
  });

  it('happens only after the hub has asked the database for tokens that it has not seen', async () => {
    const fresh = await transact(hub.db, async (tx) =>
      createHostToken(hub, tx, await readHost(tx, hub.vault, ID), operator),
    );
    expect(await codeOf(send(fresh.token))).toBe('done');
    expect(await codeOf(revokeHostToken(hub, ID, fresh.id, operator))).toBe('done');
    expect(await codeOf(send(fresh.token))).toBe('unauthenticated');
  });

  it('becomes a 503 while the database does not answer, and after 30 s for valid tokens too', async () => {
    await send();
    await hub.close();
    expect(await codeOf(send(`${token}x`))).toBe('unavailable');
    expect(await codeOf(send())).toBe('done');
    await hub.wall.advance(30_000);
    expect(await codeOf(send())).toBe('unavailable');
  });
});

describe('issued host tokens', () => {
  it('are rejected while the host is suspended', async () => {
    expect(await codeOf(send())).toBe('done');
    await suspendHost(hub, ID, operator);
    expect(await codeOf(send())).toBe('unauthenticated');
    await resumeHost(hub, ID, operator);
    expect(await codeOf(send())).toBe('done');
  });

  it.each<[string, () => Promise<unknown>]>([
    ['evicted', () => evictHost(hub, ID, false, operator)],
    ['banned', () => evictHost(hub, ID, true, operator)],
    [
      'banned and unbanned',
      async () => {
        await evictHost(hub, ID, true, operator);
        await unbanHost(hub, ID, operator);
      },
    ],
    ['removed', () => removeHost(hub, ID, operator)],
    [
      'removed and added again',
      async () => {
        await removeHost(hub, ID, operator);
        await addHost(hub, { host: ID, token: true }, operator);
      },
    ],
    [
      'rejoined',
      async () => {
        const { token: joining = '' } = await rejoinHost(hub, ID, undefined, operator);
        await host.join(hub, joining);
      },
    ],
  ])('are rejected permanently, even after a restart (%s)', async (_name, end) => {
    expect(await codeOf(send())).toBe('done');
    await end();
    expect(await codeOf(send())).toBe('unauthenticated');
    hub = await hub.restart();
    expect(await codeOf(send())).toBe('unauthenticated');
  });

  it('are rejected after an operator approved a new key, unlike the derived one of the previous incarnation', async () => {
    const agent = await joinNew(hub, 'agent-7');
    const own = (await issueHostToken(hub, 'agent-7', operator)).token;
    expect(await codeOf(agent.heartbeat(hub, { bearer: own }))).toBe('done');
    const reinstalled = createHostKey();
    await agent.heartbeat(hub, { key: reinstalled });
    await approvePin(hub, 'agent-7', reinstalled.public.fingerprint, operator);
    expect(await codeOf(agent.heartbeat(hub, { bearer: own }))).toBe('unauthenticated');
    const former = { bearer: attackerBearer(hub, 'agent-7', 1, 1), key: reinstalled, lost: true };
    expect(await codeOf(agent.heartbeat(hub, former))).toBe('done');
  });

  it.each(['invited', 'evicted', 'suspended', 'removed'])('cannot be issued if the host is %s', async (state) => {
    await addHost(hub, { host: 'other', ...(state === 'invited' ? {} : { token: true }) }, operator);
    if (state === 'evicted') await evictHost(hub, 'other', false, operator);
    if (state === 'suspended') await suspendHost(hub, 'other', operator);
    if (state === 'removed') await removeHost(hub, 'other', operator);
    const codes = { invited: 'host_not_joined', evicted: 'host_not_joined', suspended: 'host_suspended' };
    expect(await codeOf(issueHostToken(hub, 'other', operator))).toBe(
      (codes as Record<string, string>)[state] ?? 'host_unknown',
    );
    expect(await codeOf(issueHostToken(hub, ID, operator))).toBe('done');
  });
});

describe('a second host token', () => {
  it('replaces the first one as soon as it is used, and there is never a third', async () => {
    await heartbeat();
    const second = await issueHostToken(hub, ID, operator);
    expect([await codeOf(send()), await codeOf(send(second.token))]).toEqual(['done', 'done']);
    expect(await codeOf(issueHostToken(hub, ID, operator))).toBe('host_tokens_full');
    // Authentication alone does not count as use. A complete heartbeat does.
    expect(await tokensOf()).toHaveLength(2);
    await heartbeat({ bearer: second.token });
    expect(await tokensOf()).toEqual([{ id: second.id, issuedAt: expect.any(String), seenAt: expect.any(String) }]);
    expect([await codeOf(heartbeat()), await codeOf(heartbeat({ bearer: second.token }))]).toEqual([
      'unauthenticated',
      'done',
    ]);
    expect(await codeOf(issueHostToken(hub, ID, operator))).toBe('done');
    expect((await auditOf(hub)).slice(-4)).toEqual([
      'host.token_seen printer-1 done',
      'host.token_issued printer-1 done',
      'host.token_seen printer-1 done',
      'host.token_issued printer-1 done',
    ]);
  });

  it('stays valid if the first one is used', async () => {
    const second = await issueHostToken(hub, ID, operator);
    await heartbeat();
    expect([await codeOf(heartbeat()), await codeOf(send(second.token))]).toEqual(['done', 'done']);
  });

  it('stays valid if an operator drops the first one', async () => {
    const second = await issueHostToken(hub, ID, operator);
    const [first] = await tokensOf();
    expect(await codeOf(revokeHostToken(hub, ID, '00000000', operator))).toBe('host_token_unknown');
    await revokeHostToken(hub, ID, first?.id ?? '', operator);
    expect([await codeOf(send()), await codeOf(send(second.token))]).toEqual(['unauthenticated', 'done']);
    expect(await codeOf(revokeHostToken(hub, ID, first?.id ?? '', operator))).toBe('host_token_unknown');
  });
});

describe('a host that has used its host token', () => {
  const declare = async () => {
    const request = requestWith(['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', ID]);
    await receiveHeartbeat(hub, request, async () => heartbeatBody(hub));
  };
  const authMethod = async () => (await rowOf())?.authMethod;

  it('is no longer changed by heartbeats with a shared token, even after its host token was dropped', async () => {
    await importToken(hub, ['caller:old']);
    await declare();
    expect(await authMethod()).toBe('shared-token');
    await heartbeat();
    await declare();
    expect(await authMethod()).toBe('host-token');
    expect((await rowOf())?.flags).toContain('weaker_credential_seen');
    const [own] = await tokensOf();
    await revokeHostToken(hub, ID, own?.id ?? '', operator);
    const again = await hub.restart();
    expect([again.registry.get(ID)?.wasSeenByToken, again.registry.get(ID)?.hostTokens]).toEqual([true, []]);
  });
});

describe('a random host token of a host with an agent', () => {
  it('does not report refused deliveries, because an attacker with the token could pause rotations', async () => {
    const agent = await joinNew(hub, 'agent-7');
    const own = (await issueHostToken(hub, 'agent-7', operator)).token;
    const refused = [{ secret: 'fleet', reason: 'disk_full' }];
    // There is no such secret, so it has no revision.
    const kept = [{ secret: 'fleet', reason: 'disk_full', revision: null }];
    await agent.heartbeat(hub, { bearer: own, body: { refused } });
    expect(hub.reports.of('agent-7', 1).refused).toEqual([]);
    // Control: reports of the agent count and stay, and so do reports of a host without an agent.
    await agent.heartbeat(hub, { body: { refused } });
    await agent.heartbeat(hub, { bearer: own });
    expect(hub.reports.of('agent-7', 1).refused).toEqual(kept);
    await heartbeat({ body: { refused } });
    expect(hub.reports.of(ID, 1).refused).toEqual(kept);
  });
});

describe('a random host token of a host whose agent is online', () => {
  let agent: TestHost;
  let own: string;
  beforeEach(async () => {
    agent = await joinNew(hub, 'agent-7');
    own = (await issueHostToken(hub, 'agent-7', operator)).token;
  });
  const AS = { instance: 'dGhpZWYtaW5zdGFuY2UtMQ' };
  const program = (seq: number) => agent.heartbeat(hub, { bearer: own, from: '198.51.100.9', body: { ...AS, seq } });
  const reportListener = async () => {
    await agent.heartbeat(hub, { body: { listener: { address: '192.0.2.1:7444', open: true } } });
    return hub.reports.of('agent-7', 1).listener;
  };

  it('does not replace the data of the agent or cause a clone alert, but is counted and shown', async () => {
    expect(await reportListener()).toBe('open');
    for (let seq = 1; seq <= 4; seq += 1) {
      await program(seq);
      await hub.reports.write('agent-7', 1, emptyReport);
      expect(await reportListener()).toBe('open');
    }
    expect((await rowOf('agent-7'))?.flags).toContain('weaker_credential_seen');
    expect([hub.registry.get('agent-7')?.address, hub.registry.get('agent-7')?.cloneAlertedAt]).toEqual([
      '192.0.2.1',
      null,
    ]);
    expect(hub.counts.read('instances').get('weaker_credential')).toBe(4);
  });

  it('updates the host once the agent is offline, and ignores replays', async () => {
    await reportListener();
    await hub.wall.advance(MINUTE_MS);
    await program(1);
    expect([(await rowOf('agent-7'))?.fresh, hub.registry.get('agent-7')?.address]).toEqual([true, '198.51.100.9']);
    await hub.wall.advance(MINUTE_MS);
    await program(1);
    expect((await rowOf('agent-7'))?.fresh).toBe(false);
    expect(hub.counts.read('instances').get('replay')).toBe(1);
    // As soon as the agent is back, only its data counts again.
    await reportListener();
    await program(2);
    expect([(await rowOf('agent-7'))?.fresh, hub.registry.get('agent-7')?.address]).toEqual([true, '192.0.2.1']);
  });
});

describe('a host key that is published with a random host token', () => {
  it('is pinned only if an operator has accepted trust on first use for it', async () => {
    expect(await heartbeat()).toMatchObject({ pin: { state: 'not_accepted' } });
    await hub.wall.advance(DAY_MS);
    await heartbeat();
    const until = new Date(hub.wall.now() + DAY_MS).toISOString();
    await acceptFirstUse(hub, { on: true, exposed: 0, until }, operator);
    expect(await heartbeat({ key: createHostKey() })).toMatchObject({ pin: { state: 'not_accepted' } });
    const answer = await heartbeat();
    expect(answer).toMatchObject({ pin: { state: 'pinned', fingerprint: host.key.public.fingerprint } });
    expect(answer.deliveries).toHaveLength(1);
    expect(await findPin(hub.db, hub.vault, ID)).toMatchObject({ trust_source: 'first-use' });
    // The host has opened the delivery, and now has a derived host token.
    expect(await codeOf(host.heartbeat(hub))).toBe('done');
    expect(await rowOf()).toMatchObject({ authMethod: 'host-token', proven: { master: { version: 1 } } });
  });

  it('waits for an operator if another key is pinned', async () => {
    const agent = await joinNew(hub, 'agent-7');
    const own = (await issueHostToken(hub, 'agent-7', operator)).token;
    const stranger = createHostKey();
    expect(await agent.heartbeat(hub, { bearer: own, key: stranger })).toMatchObject({
      pin: { state: 'pending', fingerprint: agent.key.public.fingerprint },
    });
    expect(await rowOf('agent-7')).toMatchObject({ pending: true, pin: { trustSource: 'join-token' } });
    expect(await auditOf(hub)).toContain('pin.challenged agent-7 refused');
    expect(await agent.heartbeat(hub, { bearer: own })).toMatchObject({ pin: { state: 'pinned' } });
  });
});

describe('a stolen or forged database', () => {
  it('has no host tokens, and no plain digests of them', async () => {
    await heartbeat();
    await hub.close();
    const files = [hub.file, `${hub.file}-wal`].map((file) => {
      try {
        return readFileSync(file);
      } catch {
        return Buffer.alloc(0);
      }
    });
    const bytes = Buffer.concat(files);
    const value = Buffer.from(parseToken('rch', token));
    expect(bytes.includes(Buffer.from(ID))).toBe(true);
    for (const plain of [value, Buffer.from(token), Buffer.from(token.slice(4))]) {
      expect(bytes.includes(plain)).toBe(false);
      for (const encoding of ['hex', 'base64', 'base64url'] as const) {
        expect(bytes.includes(Buffer.from(plain.toString(encoding)))).toBe(false);
      }
      expect(bytes.includes(createHash('sha256').update(plain).digest())).toBe(false);
    }
  });

  it.each<[string, string]>([
    ['have another incarnation', 'update host_tokens set incarnation = incarnation + 1'],
    ['make a dropped token valid', 'update host_tokens set live = 1'],
    ['have another host', `update host_tokens set host = 'agent-7'`],
    ['have another id', `update host_tokens set id = 'ffffffff'`],
    ['have no MAC', 'update host_tokens set mac = zeroblob(32)'],
  ])(
    'with a row that was changed to %s does not accept its token, and shows the host as damaged',
    async (_name, sql) => {
      const agent = await joinNew(hub, 'agent-7');
      await heartbeat();
      if (sql.includes('live')) {
        const [own] = await tokensOf();
        await revokeHostToken(hub, ID, own?.id ?? '', operator);
      } else expect(await codeOf(send())).toBe('done');
      hub.tamper(sql);
      const codes = [await codeOf(send(`${token}x`)), await codeOf(send())];
      expect(codes).toEqual(['unauthenticated', 'unavailable']);
      expect(await codeOf(agent.heartbeat(hub))).toBe('done');
      const id = sql.includes('agent-7') ? 'agent-7' : ID;
      expect((await showHost(hub, id)).unreadable).toEqual(['host_tokens']);
      expect((await rowOf(id))?.flags).toContain('unreadable');
      expect(await codeOf(issueHostToken(hub, id, operator))).toBe('store_unreadable');
      await rejoinHost(hub, id, undefined, operator);
      expect((await showHost(hub, id)).unreadable).toEqual([]);
      expect(await codeOf(issueHostToken(hub, id, operator))).toBe('done');
    },
  );

  it('does not authenticate a token whose row an attacker inserted', async () => {
    const attackers = encodeToken('rch', new Uint8Array(32).fill(3));
    hub.tamper(
      `insert into host_tokens select host, 'aaaaaaaa', incarnation, ?, issued_at, seen_at, live, mac from host_tokens`,
      Buffer.from(hub.vault.digest(utf8(attackers))),
    );
    expect(await codeOf(send(attackers))).toBe('unavailable');
    hub.tamper(`delete from host_tokens where id = 'aaaaaaaa'`);
    await hub.wall.advance(MINUTE_MS);
    expect([await codeOf(send(attackers)), await codeOf(send())]).toEqual(['unauthenticated', 'done']);
  });
});
