import { writeFileSync } from 'node:fs';
import { COPY_AFTER_MS, EVENT_KEPT_MS, parseReceivers, RETRY_MAX_MS } from '@rollcall/core/internal/webhook';
import { beforeEach, describe, expect, it } from 'vitest';
import { assertUsable, openWebhook, type WebhookPort, type WebhookRequest } from '../../adapters/send-webhook.ts';
import { hubRecord } from '../../database/records.ts';
import { joinNew } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { syncReplica } from '../../operations/replicate/sync-replica.ts';
import { pauseRotation } from '../../operations/rotate/change-rotation.ts';
import { importToken, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { scheduleRotations } from '../../operations/schedule/schedules.ts';
import { startDueRuns } from '../../operations/schedule/start-due-runs.ts';
import { policyRecord } from '../../secrets/policy/policy.ts';
import { REMINDER_MS } from './fill-outbox.ts';
import { findOutbox } from './outbox.ts';
import { createWebhook, type Webhook } from './webhook.ts';

const DEFAULT = 'https://default.invalid/';

let hub: TestHub;
let webhook: Webhook;
let lines: string;
let statusOf: (request: WebhookRequest) => number | Promise<number>;
const sent: { id: string; type: string; text: string }[] = [];

function open(replica: TestHub): Webhook {
  const post: WebhookPort['post'] = async (request) => {
    sent.push({ id: request.id, url: request.url, ...JSON.parse(request.body) });
    return { status: await statusOf(request), detail: '' };
  };
  return createWebhook(replica, { read: () => parseReceivers(lines, true), post }, new AbortController().signal);
}

/** The requests of one round. */
async function after(ms: number) {
  await hub.wall.advance(ms);
  await syncReplica(hub);
  await hub.registry.loadAll();
  await webhook.round();
  await webhook.settled();
  return sent.splice(0);
}

async function refuse(address: string): Promise<void> {
  const caller = { address, userAgent: '<!channel>', verifier: 'web-1', host: null };
  hub.refused.note('fleet', 1, { ...caller, count: 1, atMs: hub.clock.now() });
  await hub.refused.flush();
}

beforeEach(async () => {
  hub = await createTestHub();
  await (await joinNew(hub, 'web-1', '127.0.0.1:1')).heartbeat(hub);
  await importToken(hub);
  [webhook, lines, statusOf] = [open(hub), `standard ${DEFAULT}`, () => 200];
  await after(0);
  return () => hub.close();
});

it('announces a blocker that lasts once a day, but not while an operator has paused the rotation', async () => {
  await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
  const blocked = [
    { type: 'rotation.needs_operator', text: expect.stringContaining('web-1'), data: { reason: 'blocked' } },
  ];
  expect(await after(HOUR_MS)).toEqual([]);
  expect(await after(MINUTE_MS)).toMatchObject(blocked);
  expect(await after(HOUR_MS)).toEqual([]);
  expect(await after(REMINDER_MS)).toMatchObject(blocked);
  await pauseRotation(hub, 'fleet', 'holiday', operator);
  expect(await after(REMINDER_MS)).toEqual([]);
});

it('announces the hosts that a deadline cuts off, and the end, once', async () => {
  await rotateSecret(hub, { reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  await hub.wall.advance(2 * HOUR_MS);
  while (await stepRotations(hub));
  expect(await after(0)).toMatchObject([
    { type: 'rotation.caller_refused', data: { callers: [{ host: 'web-1' }] } },
    { type: 'rotation.ended', data: { secret: 'master', phase: 'done' } },
  ]);
  expect([await after(HOUR_MS), await after(REMINDER_MS)]).toEqual([[], []]);
});

it('announces each refused caller once, and keeps its markup out of the text', async () => {
  await refuse('192.0.2.1');
  expect(await after(0)).toMatchObject([{ data: { callers: [{ userAgent: '<!channel>' }] } }]);
  await refuse('192.0.2.1');
  expect(await after(0)).toEqual([]);
  await refuse('`<@all>');
  expect(await after(0)).toMatchObject([{ text: expect.not.stringMatching(/[<>@]/), data: { count: 2 } }]);
});

it('announces a schedule that cannot start', async () => {
  await rotateSecret(hub);
  await scheduleRotations(hub, { secret: 'master', cron: '0 * * * *' }, operator);
  await hub.wall.advance(2 * HOUR_MS);
  await startDueRuns(hub);
  expect(await after(0)).toMatchObject([{ data: { reason: 'overdue', problem: 'rotation_running' } }]);
});

it('repeats an event with the same id after a failure and a restart, and only on the leader', async () => {
  statusOf = () => 503;
  await refuse('192.0.2.1');
  const first = await after(0);
  expect([first.length, await after(0), webhook.checks()]).toMatchObject([1, [], [{ ok: false }]]);
  await open(await hub.replica('b')).round();
  expect(sent).toEqual([]);
  [webhook, statusOf] = [open(hub), () => 200];
  expect([await after(RETRY_MAX_MS), await after(0), webhook.checks()]).toMatchObject([first, [], [{ ok: true }]]);
});

it('writes nothing in a round without new events', async () => {
  hub.tamper(
    `create trigger no_write before insert on meta when new.key = 'webhook' begin select raise(abort, 'written'); end`,
  );
  expect(await after(MINUTE_MS)).toEqual([]);
  await refuse('192.0.2.1');
  await expect(after(0)).rejects.toThrow();
});

it('drops an undelivered event after three days, and logs that', async () => {
  statusOf = () => 400;
  await refuse('192.0.2.1');
  expect([await after(0), await after(RETRY_MAX_MS), await after(EVENT_KEPT_MS)]).toMatchObject([[{}], [{}], []]);
  expect(hub.logged.join()).toContain('dropped undelivered');
});

it('refuses a URL without TLS and a short secret, before it sends anything', async () => {
  const files = { webhookUrlFile: `${hub.file}.url`, webhookSecretFile: `${hub.file}.secret` };
  const openWith = (url: string, secret: string) => {
    writeFileSync(files.webhookUrlFile, url, { mode: 0o600 });
    writeFileSync(files.webhookSecretFile, secret, { mode: 0o600 });
    return codeOf(() => assertUsable(openWebhook(files)));
  };
  expect(await openWith('http://chat.invalid/hook', 'A'.repeat(32))).toBe('malformed_file');
  expect(await openWith('https://chat.invalid/hook', 'A'.repeat(31))).toBe('malformed_file');
  expect(await openWith('\ufeffhttps://chat.invalid/hook \r\n', 'A'.repeat(32))).toBe('done');
});

it.each(['standard', 'mattermost'])('delivers an event that 0.3.0 has queued, as %s', async (format) => {
  const event = { type: 'rotation.ended', timestamp: '2026-01-01T00:00:00.000Z', text: 'Done.', data: {} };
  const pending = [{ id: 'msg_old', atMs: hub.clock.now(), body: JSON.stringify(event) }];
  await hubRecord('webhook').write(hub.db, hub.vault, { sinceMs: 0, announced: {}, pending });
  lines = `${format} ${DEFAULT}`;
  const expected = format === 'standard' ? { id: 'msg_old', ...event } : { text: 'Done.' };
  expect([await after(0), await after(0)]).toEqual([[{ url: DEFAULT, ...expected }], []]);
});

it('sends a new event at once while an older one is refused, and keeps warning', async () => {
  statusOf = ({ body }) => (body.includes('192.0.2.2') ? 200 : 422);
  await refuse('192.0.2.1');
  const [refused] = await after(0);
  await refuse('192.0.2.2');
  expect(await after(0)).toMatchObject([refused, { data: { count: 2 } }]);
  expect([webhook.checks(), await after(RETRY_MAX_MS)]).toMatchObject([[{ ok: false }], [refused]]);
});

it('offers an unknown receiver the unsigned text once, unless it has accepted a standard body', async () => {
  [lines, statusOf] = [DEFAULT, ({ id }) => (id === undefined ? 200 : 400)];
  await refuse('192.0.2.1');
  const [standard, plain] = await after(0);
  expect(plain).toEqual({ url: DEFAULT, text: expect.stringContaining('192.0.2.1') });
  webhook = open(hub);
  expect([await after(0), webhook.checks()]).toMatchObject([[standard], [{ ok: false }]]);
  statusOf = ({ body }) => (body.includes('192.0.2.2') ? 400 : 200);
  await refuse('192.0.2.2');
  expect(await after(0)).toMatchObject([standard, { data: { count: 2 } }]);
});

it.each(['another URL', 'a test'])('stops after status 410, until %s succeeds', async (cure) => {
  statusOf = () => 410;
  await refuse('192.0.2.1');
  expect([await after(0), await after(HOUR_MS)]).toMatchObject([[{}], []]);
  statusOf = () => 200;
  if (cure === 'a test') await webhook.test();
  else lines += 'new';
  expect([(await after(0)).at(-1), webhook.checks()]).toMatchObject([
    { type: 'rotation.caller_refused' },
    [{ ok: true }],
  ]);
});

it('does not repeat a delivered event while the database refuses writes', async () => {
  statusOf = () => {
    hub.tamper(
      `create trigger no_write before insert on meta when new.key = 'webhook' begin select raise(abort, 'full'); end`,
    );
    return 200;
  };
  await refuse('192.0.2.1');
  expect(await after(0)).toHaveLength(1);
  hub.tamper('drop trigger no_write');
  await expect(after(0)).rejects.toThrow();
  await webhook.settled();
  webhook = open(hub);
  expect(await after(0)).toEqual([]);
});

describe('a secret with an owner', () => {
  const OWN = 'https://own.invalid/private';

  beforeEach(async () => {
    await policyRecord.write(hub.db, hub.vault, 'fleet', { owner: 'web' });
    await hub.secrets.reload();
    lines += `\nweb: ${OWN}`;
    await refuse('192.0.2.1');
  });

  it('notifies only the owner, or the default receiver if the owner has none', async () => {
    expect(await after(0)).toMatchObject([{ url: OWN }]);
    lines = DEFAULT;
    await refuse('192.0.2.2');
    expect(await after(0)).toMatchObject([{ url: DEFAULT, data: { owner: 'web' } }]);
    expect(await webhook.test()).toMatchObject({ ownersWithoutReceiver: ['web'] });
  });

  it('keeps an event for its owner while the file has no receivers', async () => {
    const before = lines;
    lines = '';
    expect(await after(0)).toEqual([]);
    lines = before;
    expect(await after(0)).toMatchObject([{ url: OWN }]);
  });

  it('gives waiting events to the default receiver if the owner’s line is removed', async () => {
    statusOf = () => 404;
    const [event] = await after(0);
    lines = DEFAULT;
    expect(await after(0)).toEqual([{ ...event, url: DEFAULT }]);
  });

  it('sends one copy to the default receiver while the owner’s fails, also across a restart', async () => {
    statusOf = ({ url }) => (url === OWN ? 404 : 200);
    const first = await after(0);
    expect(await after(COPY_AFTER_MS - MINUTE_MS)).toEqual(first);
    expect(await after(MINUTE_MS)).toMatchObject([{ url: DEFAULT, data: { ownerUnreachable: true } }, ...first]);
    expect(webhook.checks()).toMatchObject([{ ok: false, hint: expect.stringContaining('web: status 404') }]);
    expect(JSON.stringify([hub.logged, await findOutbox(hub)])).not.toContain('private');
    webhook = open(hub);
    expect([await after(0), await after(HOUR_MS)]).toEqual([first, first]);
    statusOf = () => 200;
    expect([await after(HOUR_MS), await after(HOUR_MS)]).toEqual([first, []]);
  });

  it('delivers later events to others while the owner’s receiver hangs', async () => {
    const hanging = Promise.withResolvers<number>();
    statusOf = ({ url }) => (url === OWN ? hanging.promise : 200);
    await webhook.round();
    await policyRecord.write(hub.db, hub.vault, 'fleet', {});
    await hub.secrets.reload();
    await refuse('192.0.2.2');
    await webhook.round();
    expect(sent.splice(0)).toMatchObject([{ url: OWN }, { url: DEFAULT }]);
    hanging.resolve(200);
    expect([await after(0), await after(0)]).toEqual([[], []]);
  });
});
