import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { FleetFile } from '@rollcall/core/internal/fleet-file';
import { encodeCredential } from '@rollcall/core/issuers';
import { type ApplyBody, readFleetFile, writeFleetFile } from '@rollcall/protocol/internal/fleet-file';
import { beforeEach, expect, it } from 'vitest';
import { findOperator, type Operator } from '../../access/operators/operators.ts';
import { joinWith, leave } from '../../fleet/pools/pool.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { listVerifiers } from '../../secrets/probes/verifiers.ts';
import { textOf } from '../../secrets/versions/value-text.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { issuePoolToken } from '../manage-pools/issue-pool-token.ts';
import { changeParticipants, createSecret } from '../manage-secrets/create-secret.ts';
import { deleteSecret } from '../manage-secrets/delete-secret.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { applySetup } from './apply-setup.ts';
import { planSetup } from './plan-setup.ts';
import { exportSetup } from './read-setup.ts';

const admin: Operator = { ...operator, role: 'admin' };
const PASSWORD = 'a-password-of-the-database-0123';
const values = [{ secret: 'db', value: encodeBase64url(utf8(PASSWORD)) }];
const api = { generate: true, used_by: ['pool:web'] };
const url = 'https://billing.example/?key=hidden';
const fleet = {
  version: 1,
  hosts: ['db-1', '007'],
  pools: {
    web: { hosts: 'web-*', expire_after: '120s' },
    db: { members: ['db-1'] },
    pods: {
      jwt: {
        platform: 'kubernetes',
        issuer: 'https://k8s.example',
        claims: [{ claim: 'sub', values: ['system:serviceaccount:a:b'] }],
      },
    },
  },
  secrets: {
    api,
    db: { issuer: 'db-1', used_by: ['007', 'caller:cron'] },
    bill: {
      generate: true,
      used_by: [] as string[],
      verifiers: { billing: { url } },
      policy: { every: '30d', unattended: false, time_zone: 'Europe/Berlin' },
      accepted_risks: [{ code: 'log_truncated', for: 'pool:web', reason: 'copytruncate' }],
    },
  },
  identities: { '/service/db': ['pool:db', 'db-1'] },
  names: { 'db-1': ['DB.example.com'] },
  operators: { root: { role: 'admin' }, team: { role: 'operator', pools: ['web'], secrets: ['api'] } },
} satisfies FleetFile;

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub({ master: false });
  await apply(fleet, { values });
});

async function apply(sections: Partial<FleetFile>, options: Partial<ApplyBody> = {}, actor = admin): Promise<string[]> {
  const body = { file: { ...sections, version: 1 as const }, ...options };
  const { removals } = await planSetup(hub, body, actor);
  const { changes } = await applySetup(hub, { ...(removals && { removals }), ...body }, actor);
  return changes.map(({ action, path, isWaiting }) => `${isWaiting ? 'later' : action} ${path.join('.')}`);
}

const prune = (sections: Partial<FleetFile>, actor = admin) => apply(sections, { prune: true }, actor);
const exported = () => exportSetup(hub, undefined);
const joinWeb = async () => joinWith(hub, (await issuePoolToken(hub, 'web', {}, operator)).token, 'web-1');

/** Also checks that nothing has changed. */
async function expectRefusal(act: () => Promise<unknown>, ...texts: string[]): Promise<void> {
  const before = [await exported(), await auditOf(hub)];
  await expect(act()).rejects.toMatchObject({
    details: { problems: texts.map((text) => expect.stringContaining(text)) },
  });
  expect([await exported(), await auditOf(hub)]).toEqual(before);
}

it('sets up a new hub, and neither the same file nor an export changes it again', async () => {
  await joinWeb();
  const audit = await auditOf(hub);
  const records = ['secret.imported db', 'host.added 007', 'issuer.set db', 'pool.added pods', 'operator.added team'];
  expect(audit).toEqual(expect.arrayContaining(records.map((record) => `${record} done`)));
  expect(hub.secrets.versions('db').map(textOf)).toEqual([PASSWORD]);
  const text = writeFleetFile(await exported());
  expect(text).not.toMatch(/hidden|a-password|generate|web-1/);
  expect(await prune(fleet)).toEqual([]);
  expect(await prune(readFleetFile({ file: 'export', text }, { prune: true }).file)).toEqual([]);
  expect(await auditOf(hub)).toEqual(audit);
});

it('generates no value unless the file says so, and undoes earlier steps after a refusal', async () => {
  const secrets = { first: api, second: { used_by: ['all'] } };
  await expectRefusal(() => apply({ secrets }), '--import second=FILE');
  const reused = values.map(({ value }) => ({ secret: 'second', value }));
  await expectRefusal(() => apply({ secrets }, { values: reused }), 'secret_value_known');
  expect(await apply({ secrets: { first: api } })).toContain('add secrets.first');
});

it('reports all mistakes that only the hub can find', async () => {
  const secrets = { api: { used_by: ['wbe-1', 'pool:wbe'], policy: { schedule: 'often' } }, authority: api };
  await expectRefusal(
    () => apply({ secrets, names: { '007': ['a b'] } }),
    'cron',
    'secret_reserved',
    'name_invalid',
    'unknown host',
    'unknown pool',
  );
  await expectRefusal(
    () => prune({ pools: {}, secrets: { api, db: { used_by: [] } } }),
    'needs the pool web',
    'issuer: db-1',
  );
});

it('removes only with prune, only in the sections of the file, and only what was confirmed', async () => {
  const file = { pools: { web: {}, pods: {} }, names: {} };
  expect(await apply(file)).toEqual([]);
  expect(await codeOf(apply(file, { prune: true, removals: '0'.repeat(64) }))).toBe('apply_outdated');
  const { changes } = await planSetup(hub, { file: { version: 1, ...file }, prune: true }, admin);
  expect(changes).toContainEqual({ action: 'remove', path: ['pools', 'db'], note: 'named by identities./service/db' });
  await prune(file);
  const { pools, names, secrets = {} } = await exported();
  const defaults = { hosts: '*', max_hosts: 1_000, vanished_hosts: 'stop' };
  expect([pools, names, Object.keys(secrets).length]).toEqual([{ web: defaults, pods: defaults }, {}, 3]);
});

it('deletes a secret only after its hosts have dropped it, and never the master key', async () => {
  const host = await joinWeb();
  await expectRefusal(() => prune({ pools: {} }), 'while it has hosts');
  expect(await prune({ secrets: {} })).toEqual(expect.arrayContaining(['later secrets.api', 'remove secrets.db']));
  await host.heartbeat(hub);
  await host.heartbeat(hub);
  expect(await prune({ secrets: {} })).toEqual(['remove secrets.api']);
  expect([hub.secrets.tokens(), hub.secrets.versions('master').length]).toEqual([[], 1]);
  expect(await prune(await exported())).toEqual([]);
});

it('says that a pruned name is not free, and that new users get the earlier value', async () => {
  const notes = async (secrets: NonNullable<FleetFile['secrets']>, options = {}, actor = admin) => {
    const { changes } = await planSetup(hub, { file: { version: 1, secrets }, ...options }, actor);
    return changes.filter(({ path }) => path[1] === 'api').flatMap(({ note }) => note ?? []);
  };
  const value = () => hub.secrets.versions('api').map(textOf);
  const reused = { api: { generate: true, used_by: ['007', 'db-1'] } };
  const host = await joinWeb();
  const earlier = value();
  expect(await notes(reused)).toEqual([]);
  expect(await notes({}, { prune: true })).toContainEqual(
    expect.stringContaining('Repeat the command afterwards to free the name'),
  );
  await prune({ secrets: {} });

  const warning = /keeps its earlier value.*can access it now: team\..*`rollcall secret delete api`/;
  expect(await notes(reused)).toEqual([expect.stringMatching(warning)]);
  const limited: Operator = { ...operator, role: 'operator', scope: { pools: ['web'], secrets: ['api'] } };
  expect(await notes({ api }, {}, limited)).toEqual([
    expect.stringContaining('Other limited operators may have access to it'),
  ]);
  const { changes } = await applySetup(hub, { file: { version: 1, secrets: reused } }, admin);
  expect([changes[0]?.note, value()]).toEqual([expect.stringMatching(warning), earlier]);

  await changeParticipants(hub, 'api', { remove: reused.api.used_by }, operator);
  await host.heartbeat(hub);
  await host.heartbeat(hub);
  await deleteSecret(hub, 'api', operator);
  expect(await notes(reused)).toEqual([]);
  await apply({ secrets: reused });
  expect(value()).not.toEqual(earlier);
  expect((await exported()).operators?.['team']?.secrets).toEqual([]);
});

it('adds during a rotation, but takes nothing from it', async () => {
  await joinWeb();
  await rotateSecret(hub, { secret: 'api' });
  const secrets = { ...fleet.secrets, api: { used_by: ['007'] } };
  await expectRefusal(() => prune({ secrets }), 'rollcall rotation status api');
  expect(await apply({ secrets })).toEqual(['add secrets.api.used_by.007']);
});

it('gives no issuer a login that was imported as plain text', async () => {
  const value = encodeBase64url(utf8(`postgres://app:${PASSWORD}@db.example/app`));
  await createSecret(hub, { name: 'login', value, usedBy: ['all'] }, operator);
  const secrets = { login: fleet.secrets.db };
  await expectRefusal(() => apply({ secrets }), 'rollcall secret unassign login all');
  await changeParticipants(hub, 'login', { remove: ['all'] }, operator);
  await deleteSecret(hub, 'login', operator);
  const fields = encodeBase64url(utf8(encodeCredential({ user: 'app', password: PASSWORD })));
  expect(await apply({ secrets }, { values: [{ secret: 'login', value: fields }] })).toContain(
    'add secrets.login.issuer',
  );
});

it('replaces the issuer that a rotation waits for', async () => {
  await joinWeb();
  await apply({ secrets: { db: { ...fleet.secrets.db, issuer: 'web-1' } } });
  await suspendHost(hub, 'web-1', operator);
  await rotateSecret(hub, { secret: 'db', reason: 'leak', deadlineMs: hub.clock.now() + 3_600_000 });
  expect(await apply(fleet)).toEqual(['change secrets.db.issuer']);
});

it('keeps what the file omits of a policy, and the redacted part of a URL', async () => {
  const verifiers = { billing: { url: 'https://billing.example/?[redacted]', header: 'X-Key' } };
  const accepted_risks = [{ code: 'log_truncated', for: 'all', reason: 'everywhere' }];
  const secret = { used_by: [], verifiers, accepted_risks, policy: { schedule: '0 9 * * 1' } };
  await expectRefusal(() => apply({ secrets: { api: secret } }), 'has no matching full URL');
  const answer = await applySetup(hub, { file: { version: 1, secrets: { bill: secret } } }, admin);
  expect(JSON.stringify(answer)).not.toContain('hidden');
  expect(await listVerifiers(hub.db, hub.vault, 'bill')).toEqual([{ name: 'billing', url, header: 'X-Key' }]);
  expect(await prune({ secrets: { ...fleet.secrets, bill: secret } })).toEqual([
    'remove secrets.bill.policy.time_zone',
    'remove secrets.bill.accepted_risks.log_truncated for pool:web',
  ]);
});

it('keeps an identity that moves between a host and its pool', async () => {
  for (const holder of ['db-1', 'pool:db']) {
    const identities = { '/service/db': [holder] };
    await prune({ identities });
    expect([(await exported()).identities, hub.registry.get('db-1')?.identities]).toEqual([
      identities,
      ['/service/db'],
    ]);
  }
  const moved = { ...fleet, pools: { ...fleet.pools, db: {}, other: { members: ['db-1'] } } };
  await expectRefusal(() => apply(moved), 'from the pool db');
  await prune(moved);
  expect(hub.registry.get('db-1')).toMatchObject({ pool: 'other', identities: ['/service/db'] });
});

it('does not replace a host that may return to its pool', async () => {
  await leave(hub, await joinWeb(), { keepsKey: true });
  expect(await apply({ hosts: ['web-1'], identities: { '/service/a': ['web-1'] } })).toEqual([
    'later identities./service/a.web-1',
  ]);
});

it('revokes the token of an operator only when access is taken away', async () => {
  const digest = (await findOperator(hub.db, hub.vault, 'team'))?.token_digest as Uint8Array;
  const { root, team } = fleet.operators;
  await apply({ operators: { team: { ...team, secrets: ['api', 'db'] } } });
  await prune({ secrets: { api }, operators: fleet.operators });
  await expectRefusal(() => apply({ operators: { team: { role: 'operator' } } }), 'removes the limits');
  const operators = { root, team: { ...team, pools: [] } };
  await expectRefusal(() => apply({ operators }), 'revokes their token');
  expect(hub.trust.refusesOperator(digest)).toBe(false);
  await prune({ operators });
  expect([hub.trust.refusesOperator(digest), (await exported()).operators]).toEqual([true, operators]);
});

it('removes neither the last admin nor the sender', async () => {
  await expectRefusal(() => prune({ operators: { new: { role: 'admin' } } }), 'no admin');
  const operators = { team: { role: 'admin' } } as const;
  await expectRefusal(() => prune({ operators }, { ...admin, id: 'root', verified: true }), 'your own token');
  expect(await prune({ operators })).toEqual(['change operators.team', 'remove operators.root']);
});

it('allows each operator what the single commands allow', async () => {
  const plain: Operator = { ...admin, role: 'operator' };
  await expectRefusal(
    () => apply({ secrets: { new: api }, pools: { new: fleet.pools.pods } }, {}, plain),
    'role_too_low',
    'role_too_low',
  );
  expect(await apply({ ...fleet, pools: { new: {} } }, {}, plain)).toEqual(['add pools.new']);

  await joinWeb();
  const team = { ...plain, scope: { pools: ['web'], secrets: ['api'] } };
  expect(await prune(await exportSetup(hub, team.scope), team)).toEqual([]);
  await expectRefusal(
    () => apply({ secrets: { db: api, none: api }, operators: {} }, {}, team),
    'outside the pools and secrets',
    'outside the pools and secrets',
    'outside the pools and secrets',
  );
  await expectRefusal(
    () => apply({ secrets: { api: { used_by: ['all'] } }, pools: { web: { hosts: '*' } } }, {}, team),
    'out_of_scope',
    'out_of_scope',
  );
  await expectRefusal(() => prune({ secrets: {} }, team), 'role_too_low');
  expect(await apply({ secrets: { api: { used_by: ['web-1'], policy: { owner: 'web' } } } }, {}, team)).toHaveLength(2);
});

it('makes each change once when two replicas apply at the same time', async () => {
  const file = { version: 1, secrets: { new: api } } as const;
  const answers = await Promise.all([hub, await hub.replica('b')].map((one) => applySetup(one, { file }, admin)));
  expect(answers.map(({ changes }) => changes.length).sort((a, b) => a - b)).toEqual([0, 2]);
});

it('refuses more work than one transaction should do', async () => {
  const numbered = (length: number) => Array.from({ length }, (_, at) => `n${at}`);
  const secrets = Object.fromEntries(numbered(100).map((name) => [name, { generate: true, used_by: ['all'] }]));
  await expectRefusal(() => apply({ hosts: numbered(300), secrets }), '30500 updates of hosts');
  const used_by = numbered(2_001).map((name) => `caller:${name}`);
  await expectRefusal(() => apply({ secrets: { api: { used_by } } }), '2001 changes');
});

const withKey = (fields: object) => ({ secrets: { ...fleet.secrets, key: { ...api, ...fields } } });

it('never undeclares or prunes an encryption key', async () => {
  const declared = { use: 'encrypts', list: 'comma', format: 'base64url:32' };
  await apply(withKey(declared));
  expect(textOf(hub.secrets.read('key', 1))).toMatch(/^[\w-]{43}=$/);
  expect(await prune(withKey({}))).toEqual([]);
  expect((await exported()).secrets?.['key']).toMatchObject(declared);
  expect(await prune(await exported())).toEqual([]);
  await expectRefusal(() => prune({ secrets: fleet.secrets }), 'never pruned');
  await expectRefusal(() => apply(withKey({ use: 'sent' })), 'secret declare key');
  await expectRefusal(() => apply(withKey({ lifetime: '1d' })), 'a lifetime applies only to the use signs');
});

it('removes a schedule and makes the value fixed in one run', async () => {
  const policy = { every: '30d' };
  await apply(withKey({ use: 'signs', lifetime: '1d', policy }));
  await expectRefusal(() => apply(withKey({ use: 'fixed', policy })), 'cannot rotate');
  expect(await prune(withKey({ use: 'fixed' }))).toEqual([
    'change secrets.key.use',
    'change secrets.key.lifetime',
    'remove secrets.key.policy.every',
  ]);
});

it('does not give a new version the date of an earlier one', async () => {
  await joinWeb();
  const expiring = (expires: string) => apply({ secrets: { api: { ...api, expires } } });
  await expiring('2040-01-01');
  await rotateSecret(hub, { secret: 'api', value: 'x'.repeat(30), expires: '2041-01-01' });
  expect(await expiring('2040-01-01')).toEqual([]);
  expect(await expiring('2042-01-01')).toEqual(['change secrets.api.expires']);
});

it('keeps the use of a secret that waits for its value', async () => {
  const waiting = withKey({ generate: false, adopt_from: ['kubernetes://a/b'], use: 'fixed' });
  expect(await apply(waiting)).toContain('add secrets.key.use');
  expect(await apply(waiting)).toEqual([]);
});
