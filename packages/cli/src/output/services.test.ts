/** How `rollcall rotation status` shows services at 80 columns. */
import type { RotationStatus } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { at, NOW_MS } from '../fixtures/transcript.fixture.ts';
import { formatBrief, formatRotation, formatSummary } from './rotation.ts';
import { plainStyle } from './style.ts';

const view = { width: 80, style: plainStyle, nowMs: NOW_MS };
const nightly = {
  host: null,
  address: '10.0.4.7',
  userAgent: 'nightly-report/1',
  verifier: 'web-1/api',
  at: at(-3 * 86_400),
};
const observing: RotationStatus = {
  rotation: {
    id: 'r-1',
    secret: 'fleet-token',
    from: 1,
    to: 2,
    phase: 'observe',
    reason: 'planned',
    startedAt: at(-4 * 86_400),
    excluded: [],
    pausedBecause: null,
    terms: { auto: 'to_disable', batch: 1, deadline: null },
  },
  blockers: [],
  progress: { accepting: 5, switched: 3, proven: 3, total: 3 },
  oldUses: {
    lastAt: nightly.at,
    count: 14,
    sources: [
      { ...nightly, route: '/nodes' },
      { ...nightly, address: '10.0.4.9', userAgent: 'deploy/2', route: '/nodes' },
    ],
  },
  callersBehind: [],
  verifyUntil: null,
  cutOff: [],
  wouldCutOff: [],
};

describe('the status of a rotation with services', () => {
  it('names each service that blocks it, the reason and the fix', () => {
    const since = at(-3 * 86_400);
    const blockers = [
      { who: 'web-1/api', code: 'usage_unreported', since },
      { who: 'web-2/api', code: 'any_token_accepted', since },
      { who: 'web-3/api', code: 'version_accepted', since, version: 1 },
      { who: 'web-4/api', code: 'version_accepted', since, version: 1 },
      { who: 'web-5', code: 'version_accepted', since, version: 1 },
    ];
    expect(formatRotation({ ...observing, blockers }, view).slice(-23)).toEqual([
      'To fix:',
      '  api on web-2',
      '    The service accepts any token.',
      '    Make it check the token, or use a probe URL that requires one. Then run',
      '    `rollcall service check` on web-2.',
      '  web-5',
      '    The listener still accepts version 1.',
      '    Check which program listens on that port: run `rollcall agent probe` on the',
      '    host.',
      '  api on web-3, api on web-4',
      '    The service still accepts version 1.',
      '    Make it reload its token file. Check all of its instances. Then run',
      '    `rollcall service check` on each host.',
      'To decide:',
      '  api on web-1',
      '    The service accepts this token, but does not report which callers use it.',
      '    Connect the service with a front or with --usage-metric',
      '    (docs/guides/connect-a-service.md). If it is already connected that way,',
      '    read the agent’s log and check that the agent’s state directory is writable.',
      '    Or continue without the service:',
      '    `rollcall rotation exclude fleet-token web-1/api --reason TEXT`.',
      '  To accept the risk for all rotations, including on hosts that join later:',
      '    rollcall rotation accept fleet-token usage_unreported --for service:api --reason TEXT',
    ]);
  });

  it('shows a managed file by its path, and keeps its name in commands', () => {
    const blockers = [{ who: 'web-1/file-env-adbdc948', code: 'service_missing', since: at(-60) }];
    const managedFiles = [{ name: 'file-env-adbdc948', path: '/srv/.env' }];
    const lines = formatRotation({ ...observing, blockers, managedFiles }, view);
    expect(lines).toContain('  /srv/.env on web-1');
    expect(lines.join()).toContain('rotation exclude fleet-token web-1/file-env-adbdc948');
  });

  it('names callers that have not switched, before the old version is disabled', () => {
    expect(formatRotation({ ...observing, callersBehind: [nightly] }, view)).toEqual([
      'fleet-token 1 → 2: observe is unverified; 3 of 3 hosts switched.',
      '  phase         planned → accept → switch → [observe] → disable → done',
      '  started       2026-11-25T12:00:00Z (4 d ago), reason: planned',
      '  progress      3 of 3 hosts switched (3 told to switch); 5 verifiers accept',
      '                both',
      '  old version   1 is accepted until callers stop sending it',
      '  old usage     14 times, last 3 d ago',
      '                deploy/2 from 10.0.4.9 to api on web-1, 3 d ago',
      '  not switched  nightly-report/1 from 10.0.4.7 to api on web-1, 3 d ago',
      '  id            r-1',
      'To decide:',
      '  api on web-1 (unverified: caller_not_switched)',
      '    The last request from nightly-report/1 at 10.0.4.7 used version 1, 3 d ago.',
      '    If the program still uses that version, it will be rejected.',
      '    If version 1 came from a single request, such as a test with curl, run',
      "    `rollcall rotation accept fleet-token caller_not_switched '10.0.4.7 nightly-report/1 at 2026-11-26T12:00:00.000Z' \\",
      '      --reason TEXT`.',
      '    If the program is a job, connect it to Rollcall:',
      '    `rollcall secret scan fleet-token` prints the command. If the scan finds no',
      '    copy of the secret, start the job with',
      '    `rollcall run --secret fleet-token -- PROGRAM`. Then run the job once.',
      'To continue without proof:',
      '  rollcall rotation advance fleet-token --from observe',
    ]);
  });

  it('names the rule of each caller, and explains each rule once', () => {
    const rules = ['idle', 'maybe_weekly_job', 'idle', 'of_a_newer_hub'];
    const status = { ...observing, callersBehind: rules.map((rule, n) => ({ ...nightly, address: `::${n}`, rule })) };
    const section = [
      'Programs that block the rotation, by rule (docs/concepts/callers.md):',
      '  idle: nightly-report/1 at ::0, nightly-report/1 at ::2',
      '    The caller sent the old version only before this rotation started, and the',
      '    rotation is unattended. It blocks the rotation until it is overdue.',
      '  maybe_weekly_job: nightly-report/1 at ::1',
      '    The caller was replaced by another caller of the same program, but it did',
      '    not call steadily, and it sent the old version during this rotation. It',
      '    blocks the rotation until it is overdue, and for at least 8 days.',
      '  of_a_newer_hub: nightly-report/1 at ::3',
      'To continue without proof:',
    ].join('\n');
    expect(formatSummary(status, view).join('\n')).toContain(section);
    // Before the switch, no caller holds the rotation.
    const accepting = { ...status, rotation: { ...status.rotation, phase: 'accept' as const } };
    expect(formatSummary(accepting, view).join('\n')).not.toContain('by rule');
  });

  it('says that a rollback counts the uses of the new version', () => {
    const unused = { ...observing, oldUses: { count: 0, lastAt: null, sources: [] } };
    const reverting = { ...unused, rotation: { ...unused.rotation, phase: 'reverting' as const } };
    expect(formatRotation(reverting, view).join('\n')).toMatch(/new usage +none since the rollback started/);
    expect(formatRotation(unused, view).join('\n')).toMatch(/old usage +none since the rotation started/);
  });

  it('says which versions the rules mean in a rollback', () => {
    const status = { ...observing, callersBehind: [{ ...nightly, rule: 'not_switched' }] };
    const reverting = { ...status, rotation: { ...status.rotation, phase: 'reverting' as const } };
    expect(formatSummary(reverting, view)).toContain(
      '  In this rollback, "old" means version 2, and "new" means version 1.',
    );
    expect(formatSummary(status, view).join('\n')).not.toContain('In this rollback');
  });

  it.each(['reverting', 'withdrawing', 'rolled_back'] as const)('says in %s that the old version stays', (phase) => {
    const lines = formatRotation({ ...observing, rotation: { ...observing.rotation, phase } }, view);
    expect(lines).toContainEqual(expect.stringMatching(/old version +1 stays accepted$/));
  });

  it.each([
    ['observe', true],
    ['reverting', false],
    ['withdrawing', false],
  ] as const)('counts switched hosts in %s: %s', (phase, isCounted) => {
    const status = { ...observing, rotation: { ...observing.rotation, phase } };
    const texts = [formatBrief(status), formatRotation(status, view).join()];
    expect(texts.map((text) => /of \d+ (hosts )?switched/.test(text))).toEqual([isCounted, isCounted]);
  });

  it('lists programs before the agents, however many agents there are', () => {
    const agent = { ...nightly, host: 'web-2', proven: true, userAgent: '', verifier: 'replica:local' };
    const oldUses = { ...observing.oldUses, sources: [...Array(6).fill(agent), nightly] };
    expect(formatRotation({ ...observing, oldUses }, view).join('\n')).toMatch(
      /old usage .*\n +nightly-report.*\n +the agents’ own requests.*\n +web-2 from 10.0.4.7 to the hub/,
    );
  });

  it('does not claim that there was no usage if the hub lost its data', () => {
    const oldUses = { lastAt: null, count: 0, sources: [], hasGap: true };
    expect(formatRotation({ ...observing, oldUses }, view).join('\n')).toMatch(
      /old usage +none recorded\n +no data for a part/,
    );
  });

  it('does not claim that the old version is accepted while hosts are ahead', () => {
    expect(formatRotation(observing, view).join('\n')).toContain('1 is accepted');
    const text = formatRotation({ ...observing, ahead: ['web-1'] }, view).join('\n');
    expect(text).not.toContain('is accepted');
    expect(text).not.toContain('secret adopt');
    const restored = formatRotation({ ...observing, ahead: ['web-1'], isMajorityAhead: true }, view);
    expect(restored.join('\n')).toContain('rollcall secret adopt fleet-token');
  });

  it('says that the usage is incomplete while a service is offline', () => {
    const blockers = [{ who: 'web-1/api', code: 'host_offline', since: at(-60) }];
    expect(formatRotation({ ...observing, blockers }, view).join('\n')).toMatch(
      /old usage .*\n(.* to api on .*\n){2} +no data from 1 verifier\n/,
    );
    expect(formatRotation(observing, view).join('\n')).not.toContain('no data');
  });

  it('omits services that have no problems', () => {
    const text = formatRotation(observing, view).join('\n');
    expect(text).not.toContain('not switched');
    expect(text).toMatch(/observe has no blockers.*Continue:/s);
  });
});
