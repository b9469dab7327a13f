import { generateHostKey } from '@rollcall/core/seal';
import type { AuditRecord } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { type Fleet, readLog, readToken } from './harness/fleet.ts';
import { bearerOf, createRawHost, joinRawHost, random, randomMaster } from './harness/raw-host.ts';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ master: randomMaster() });

describe('a lost join response', () => {
  it('can be retried with the same token and key, and yields the same pin, incarnation and keys', async () => {
    const token = await fleet().addHost('lost');
    const host = createRawHost(fleet(), 'lost', readToken(token).root);
    const first = await host.join(token, { applies: false });
    const second = await host.join(token, { applies: false });
    expect([first.status, second.status]).toEqual([200, 200]);

    const [a, b] = [first, second].map((answer) => host.open(answer)[0]);
    if (a?.kind !== 'new' || b?.kind !== 'new') throw new Error('nothing was delivered');
    expect(keysOf(b.assignment)).toEqual(keysOf(a.assignment));
    expect(await auditOf(fleet(), 'lost')).toEqual(['host.added', 'host.joined']);
    expect(await fleet().host('lost')).toMatchObject({
      incarnation: 1,
      pin: { fingerprint: host.hostKey.public.fingerprint },
    });

    // Control: the credentials from the retry work.
    host.take(second);
    expect((await host.heartbeat()).status).toBe(200);
  });

  it('does not let another key use the token, and the attempt is audited', async () => {
    const token = await fleet().addHost('raced');
    const host = createRawHost(fleet(), 'raced', readToken(token).root);
    expect((await host.join(token)).status).toBe(200);
    const other = await host.join(token, { hostKey: generateHostKey(random) });
    expect(other.status).toBe(401);
    expect(await auditOf(fleet(), 'raced')).toContain('host.join_token_reused');
    expect((await fleet().host('raced')).pin?.fingerprint).toBe(host.hostKey.public.fingerprint);
  });
});

describe('a spent token that is still configured', () => {
  it('is ignored with a warning, and the agent keeps using the identity that it joined with', async () => {
    const agent = await fleet().joinAgent('web-1');
    const before = await fleet().agentStatus('web-1');
    await agent.kill('SIGTERM');

    const again = fleet().startAgent('web-1', '--join', `${fleet().dir}/web-1.token`);
    await fleet().waitUntil('the restarted agent heartbeats', async () => {
      const { heartbeats, fingerprint, problems } = await fleet().agentStatus('web-1');
      expect(fingerprint).toBe(before.fingerprint);
      expect(problems.map(({ code }) => code)).toEqual(['join_token_used']);
      return (heartbeats['ok'] ?? 0) > 1;
    });
    expect(readLog(again).some((line) => line['code'] === 'join_token_used' && line['level'] === 'warn')).toBe(true);
    expect(await fleet().host('web-1')).toMatchObject({ incarnation: 1, pin: { fingerprint: before.fingerprint } });
    expect((await auditOf(fleet(), 'web-1')).filter((action) => action.startsWith('host.join'))).toEqual([
      'host.joined',
    ]);
    await again.kill('SIGTERM');

    // Control: there is no warning without the used token.
    const plain = fleet().startAgent('web-1');
    await fleet().waitUntil(
      'the agent heartbeats',
      async () => ((await fleet().agentStatus('web-1')).heartbeats['ok'] ?? 0) > 0,
    );
    expect((await fleet().agentStatus('web-1')).problems).toEqual([]);
    await plain.kill('SIGTERM');
  });
});

describe('a commit that fails while a token is redeemed', { tags: ['injects-bug'] }, () => {
  // Fails each write of the transaction in turn.
  it.each(['join_tokens', 'hosts', 'host_keys', 'assignments', 'audit'])(
    'rolls back and keeps the token valid: %s cannot be written',
    async (table) => {
      const id = `torn-${table.replace('_', '-')}`;
      const token = await fleet().addHost(id);
      const before = await auditOf(fleet(), id);
      const host = createRawHost(fleet(), id, readToken(token).root);
      const store = fleet().store();
      for (const verb of ['insert', 'update']) {
        store.run(
          `create trigger fault_${verb} before ${verb} on ${table} begin select raise(abort, 'the disk says no'); end`,
        );
      }
      const failed = await host.join(token);
      expect(failed.status).toBe(500);
      expect(failed.json()['code']).toBe('internal');
      expect(await fleet().host(id)).toMatchObject({ status: 'invited', pin: null, incarnation: 1 });
      expect(await auditOf(fleet(), id)).toEqual(before);

      for (const verb of ['insert', 'update']) store.run(`drop trigger fault_${verb}`);
      expect((await host.join(token)).status).toBe(200);
      await host.settle();
      expect(await fleet().host(id)).toMatchObject({ status: 'active', proven: { master: { version: 1 } } });
    },
  );

  it('is retried by a real agent until it joins with the same token', async () => {
    const store = fleet().store();
    store.run("create trigger fault before insert on host_keys begin select raise(abort, 'the disk says no'); end");
    const token = fleet().write('patient.token', await fleet().addHost('patient'));
    const agent = fleet().startAgent('patient', '--join', token);
    await fleet().waitUntil('the agent was refused', () =>
      readLog(agent).some((line) => line['route'] === 'join' && line['code'] === 'hub_failed'),
    );
    expect((await fleet().host('patient')).status).toBe('invited');
    store.run('drop trigger fault');
    await fleet().waitUntil('the agent has joined', async () => (await fleet().host('patient')).status === 'active');
    await agent.kill('SIGTERM');
  });
});

describe('a host that is removed and added again under its name', () => {
  it('gets a new pin and incarnation, loses its old keys, and both incarnations are audited', async () => {
    const former = await joinRawHost(fleet(), 'db-1');
    const formerBearer = former.bearer();
    expect((await former.heartbeat()).status).toBe(200);
    expect((await fleet().rollcall('host', 'remove', 'db-1', '--yes')).code).toBe(0);
    expect((await former.heartbeat()).status).toBe(401);

    const host = await joinRawHost(fleet(), 'db-1');
    expect(host.hostKey.public.fingerprint).not.toBe(former.hostKey.public.fingerprint);
    expect(await fleet().host('db-1')).toMatchObject({
      incarnation: 2,
      pending: false,
      pin: { fingerprint: host.hostKey.public.fingerprint, trustSource: 'join-token' },
      flags: [],
    });
    expect((await fleet().ask<{ pending: unknown[] }>('GET', '/v1/pins')).pending).toEqual([]);
    expect((await former.heartbeat({ bearer: formerBearer })).status).toBe(401);
    expect((await host.heartbeat()).status).toBe(200);
    expect(host.bearer()).toBe(bearerOf(fleet().store().masters().get(1) ?? random(32), 'db-1', 2));

    const incarnations = (await records(fleet(), 'db-1')).filter(
      ({ action }) => action === 'host.added' || action === 'host.removed',
    );
    expect(
      incarnations.map(({ action, details }) => [action, details['incarnation'] ?? details['formerIncarnation']]),
    ).toEqual([
      ['host.added', 1],
      ['host.removed', 1],
      ['host.added', 2],
    ]);
  });
});

describe('a host id', () => {
  it('that differs only in case from one in the registry is refused at host add, and free again after removal', async () => {
    await fleet().addHost('Edge-7');
    const refused = await fleet().rollcall('host', 'add', 'eDGE-7', '--json');
    expect(refused.code).toBe(1);
    expect(refused.stderr).toContain('host_exists');
    expect((await fleet().rollcall('host', 'remove', 'Edge-7', '--yes')).code).toBe(0);
    expect((await fleet().rollcall('host', 'add', 'eDGE-7', '--json')).code).toBe(0);
  });

  it('is compared byte for byte when it is sent', async () => {
    const host = await joinRawHost(fleet(), 'Exact-1');
    const as = (id: string) =>
      host.heartbeat({
        headers: [
          ['Authorization', `Bearer ${host.bearer()}`],
          ['X-Rollcall-Host', id],
        ],
      });
    expect((await as('exact-1')).status).toBe(401);
    expect((await as('Exact-1')).status).toBe(200);
  });
});

describe('a token file', () => {
  it('with text before it fails without printing or using up the token', async () => {
    const text = await fleet().addHost('marked');
    const marked = fleet().write('marked.token', `token: ${text}`);
    const agent = fleet().startAgent('marked', '--join', marked);
    expect((await agent.ended).code).toBe(2);
    const output = agent.stdout() + agent.stderr();
    expect(output).toContain('malformed_file');
    expect(output).toContain(marked);
    expect(output).not.toContain('rce_');
    expect(output).not.toContain(text.slice(10, 40));

    const good = fleet().write('marked.token', `\uFEFF${text}`);
    const next = fleet().startAgent('marked', '--join', good);
    await fleet().waitUntil('it is joined', async () => (await fleet().host('marked')).status === 'active');
    await next.kill('SIGTERM');
  });
});

async function records(fleet: Fleet, target: string): Promise<readonly AuditRecord[]> {
  const { records: all } = await fleet.ask<{ records: AuditRecord[] }>('GET', '/v1/audit');
  return all.filter((record) => record.target === target);
}

async function auditOf(fleet: Fleet, target: string): Promise<readonly string[]> {
  return (await records(fleet, target)).map(({ action }) => action);
}

function keysOf(assignment: import('@rollcall/core/seal').Assignment): readonly unknown[] {
  return assignment.accept.map(({ version, value }) => [
    version,
    'keys' in value
      ? Object.entries(value.keys).map(([purpose, key]) => [purpose, Buffer.from(key.reveal()).toString('hex')])
      : [],
  ]);
}
