/** Findings that a test cannot cause in a real directory: clocks, disks, mounts, and failed self-checks. */
import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import { evaluateHub, type ObservedHub, type StoredState } from './evaluate-hub.ts';

const NOW_MS = Date.UTC(2026, 10, 29, 12);
const file = (mode = 0o600) => ({ state: 'exists', kind: 'file', mode, uid: 7 }) as const;
const root = { v: 1 as const, trustDomain: 'x', root: 'R', spki: ['S'], hubs: ['https://h:1'] };
const contents: NonNullable<StoredState['contents']> = {
  hubRoot: 'R',
  floorMs: NOW_MS - 1_000,
  authorityEnds: { rootMs: NOW_MS + limits.rootNoticeMs + 1, intermediateMs: NOW_MS + limits.intermediateNoticeMs + 1 },
  unreadable: { host_keys: 0, hosts: 0, masterVersions: 0 },
  unreadableHosts: [],
  decidedAuthMethods: [],
};
const stored: StoredState = { state: 'read', schema: 5, knownSchema: 5, kekFingerprint: 'k', contents };
const healthy: ObservedHub = {
  dir: '/d',
  kekPath: '/d.kek',
  offlineKeyPath: '/d.offline-root-key',
  uid: 7,
  directory: { state: 'exists', kind: 'directory', mode: 0o700, uid: 7 },
  directoryUnwritable: null,
  databaseUrl: null,
  database: file(),
  kek: file(),
  certificateRoot: { state: 'absent' },
  recoveryKey: { state: 'absent' },
  offlineKey: { state: 'absent' },
  socket: { state: 'absent' },
  hubRootFile: file(0o644),
  socketPathBytes: 20,
  freeBytes: limits.hubDiskFreeBytes,
  nowMs: NOW_MS,
  kekFingerprint: 'k',
  hubRoot: root,
  isLocked: false,
  stored,
  running: null,
};
const running = {
  version: '0.1.0',
  startedAt: '',
  time: '',
  hubRoot: root,
  hubKey: { kid: 'k', serial: 1 },
  fleetAddress: 'a:1',
  metricsAddress: 'a:2',
  checks: [{ name: 'database', ok: true, detail: '' }],
};

const rows: readonly [string, Partial<ObservedHub>, RegExp][] = [
  ['data_dir_not_writable', { directoryUnwritable: 'EROFS' }, /^mount -o remount,rw /],
  ['data_dir_not_writable', { directoryUnwritable: 'EACCES' }, /^chown -R 7 \/d$/],
  ['kek_wrong_owner', { kek: { ...file(), uid: 8 } }, /^chown 7 \/d\.kek$/],
  ['database_wrong_owner', { database: { ...file(), uid: 8 } }, /^chown 7 \/d\/hub\.db$/],
  ['disk_nearly_full', { freeBytes: limits.hubDiskFreeBytes - 1 }, /^df -h \/d$/],
  [
    'clock_behind',
    { stored: { ...stored, contents: { ...contents, floorMs: NOW_MS + limits.clockSkewMs + 1 } } },
    /^timedatectl /,
  ],
  [
    'root_lifetime',
    {
      stored: {
        ...stored,
        contents: { ...contents, authorityEnds: { ...contents.authorityEnds, rootMs: NOW_MS + limits.rootNoticeMs } },
      },
    },
    /^rollcall authority request/,
  ],
  [
    'intermediate_lifetime',
    {
      stored: {
        ...stored,
        contents: {
          ...contents,
          authorityEnds: { ...contents.authorityEnds, intermediateMs: NOW_MS + limits.intermediateNoticeMs },
        },
      },
    },
    /^rollcall authority request/,
  ],
  [
    'rows_unreadable',
    { stored: { ...stored, contents: { ...contents, unreadable: { host_keys: 1 }, unreadableHosts: ['agent-7'] } } },
    /^rollcall host rejoin agent-7 /,
  ],
  ['hub_unanswering', { isLocked: true }, /^fuser -v \/d\/hub\.db\.lock$/],
  [
    'hub_check_hub_time',
    { running: { ...running, checks: [{ name: 'hub_time', ok: false, detail: 'The wall clock jumped.' }] } },
    /^rollcall hub status --dir \/d$/,
  ],
  ['hub_root_mismatch', { running: { ...running, hubRoot: { ...root, spki: ['T'] } } }, /^rollcall hub status/],
];

describe('diagnosing a hub', () => {
  it('reports nothing for a healthy hub, running or stopped, even at each threshold', () => {
    expect(evaluateHub(healthy)).toEqual([]);
    expect(evaluateHub({ ...healthy, isLocked: true, running, socket: { ...file(), kind: 'socket' } })).toEqual([]);
    expect(evaluateHub({ ...healthy, freeBytes: null, stored: { ...stored, contents: null } })).toEqual([]);
    const edge = { ...contents, floorMs: NOW_MS + limits.clockSkewMs };
    expect(
      evaluateHub({ ...healthy, socketPathBytes: limits.unixSocketPathBytes, stored: { ...stored, contents: edge } }),
    ).toEqual([]);
  });

  it.each(rows)('finds only %s, with its remedy: %#', (code, change, remedy) => {
    const findings = evaluateHub({ ...healthy, ...change });
    expect(findings).toEqual([expect.objectContaining({ code, remedy: expect.stringMatching(remedy) })]);
  });

  it('shortens fingerprints', () => {
    const [finding] = evaluateHub({ ...healthy, kekFingerprint: 'ab'.repeat(32) });
    expect(finding?.text).not.toContain('ab'.repeat(9));
  });
});
