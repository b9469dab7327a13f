import { describe, expect, it } from 'vitest';
import { findBlockers } from '../../legacy/secret-kinds.ts';
import { limits } from '../../limits.ts';
import type { Blocker, Reason } from '../model/blocker.ts';
import {
  acceptsBoth,
  caller,
  nothingSkipped,
  observedParticipants,
  participant,
  recorded,
  refusesOld,
  replica,
  service,
  tokenPolicy,
  tokenRotation,
} from '../model/participant.fixture.ts';
import type { Participant } from '../model/participant.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { now } from '../model/registry.fixture.ts';

function find(rotation: Rotation, participants: readonly Participant[]): readonly Blocker[] {
  return findBlockers(rotation, observedParticipants(participants), tokenPolicy, now);
}

function summary(blockers: readonly Blocker[]): string {
  return blockers.map(({ who, code }) => `${who}: ${code}`).join(', ') || 'none';
}

const hub = replica();
const a = participant('a');
const noListener = { verifies: false, probe: null, evidence: null } as const;
const reloaded = { name: 'nginx', isCurrent: false, isReloaded: true, problem: null } as const;
const outdated = { ...reloaded, isReloaded: false } as const;
const back = { switched: false, provenVersion: 1 } as const;
const gone = { isReleased: true, verifies: false, probe: null, provenVersion: null, switched: false } as const;
const disable = { probe: refusesOld } as const;
const withdrawn = { probe: { accepts: [1], refuses: [2], randomRefused: true } } as const;
const loud = { evidence: recorded(now - 1_000, now - 1) } as const;
const stale = { evidence: recorded(now - 9_000, now - 101) } as const;
const searched = (...versions: readonly number[]) => ({
  scan: {
    ...nothingSkipped,
    askedAtMs: now,
    copies: versions.map((version) => ({ version, place: `/etc/${version}` })),
    more: 0,
  },
});
const ended = { reason: 'leak', terms: { auto: 'off', batch: 1, deadlineMs: now } } as const;
const running = { reason: 'leak', terms: { auto: 'off', batch: 1, deadlineMs: now + 1 } } as const;
const source = { address: '127.0.0.23', userAgent: 'curl/8', route: '/v1/echo', host: null, atMs: now - 5 } as const;
const endless = { reason: 'leak', terms: { auto: 'off', batch: 1, deadlineMs: null } } as const;

describe('the switch phase', () => {
  const obstacle = { problem: 'compose_unusable', cause: '`docker diff` fails' };
  const withFile = (file: object): string => {
    const tokenFiles = [{ ...outdated, restartsAtSwitch: true, ...file }];
    return summary(find(tokenRotation('switch'), [hub, participant('a', { tokenFiles })]));
  };

  it('waits for a unit that cannot restart yet, or that the agent cannot observe', () => {
    const withProgram = (isBehind: boolean): string =>
      withFile({ problem: obstacle.problem, programs: [{ service: 'web', isBehind, obstacle }] });
    expect([withProgram(true), withFile({ problem: 'unit_state_unknown' }), withProgram(false)]).toEqual([
      'a: token_file_not_reloaded',
      'a: token_file_not_reloaded',
      'none',
    ]);
  });
});

type Case = readonly [
  what: string,
  phase: Phase,
  participants: readonly Participant[],
  rotation: Partial<Rotation>,
  then: string,
];

// biome-ignore format: a table
const cases: readonly Case[] = [
  ['nothing is required before it begins', 'planned', [], {}, 'none'],
  ['all verifiers were tested', 'accept', [hub, a], {}, 'none'],
  ['one gave no usable answer', 'accept', [hub, a, participant('b', { probe: null, probeError: 'listener_untrusted' })], {}, 'b: probe_unanswered'],
  ['one was not tested', 'accept', [hub, a, participant('b', { probe: null })], {}, 'b: listener_not_probed'],
  ['the hub was not tested', 'accept', [replica({ probe: null }), a], {}, 'replica:local: hub_not_probed'],
  ['one refuses the new version', 'accept', [hub, participant('b', { probe: { ...acceptsBoth, accepts: [1] } })], {}, 'b: version_rejected'],
  ['one refuses the old version', 'accept', [hub, participant('b', { probe: { ...acceptsBoth, accepts: [2] } })], {}, 'b: version_rejected'],
  ['one accepts any token', 'accept', [hub, participant('b', { probe: { ...acceptsBoth, randomRefused: false } })], {}, 'b: any_token_accepted'],
  ['one has no listener, so it is not a verifier', 'accept', [hub, participant('b', noListener)], {}, 'none'],
  ['a listener is closed', 'accept', [hub, participant('b', { isClosed: true, probe: null })], {}, 'b: listener_closed'],
  ['a listener is closed after its test', 'accept', [hub, participant('b', { isClosed: true })], {}, 'b: listener_closed'],
  ['it is unknown whether one has a listener', 'accept', [hub, participant('b', { ...noListener, verifies: null })], {}, 'b: report_missing'],
  ['it is unknown whether an excluded host has a listener', 'accept', [hub, participant('b', { ...noListener, verifies: null })], { excluded: ['b'] }, 'none'],
  ['it is unknown whether an evicted host has a listener', 'accept', [hub, participant('b', { ...noListener, verifies: null, status: 'evicted' })], {}, 'none'],
  ['a declared caller is not a verifier', 'accept', [hub, caller('caller:cron')], {}, 'none'],
  ['an offline verifier was tested before', 'accept', [hub, participant('b', { fresh: false })], {}, 'none'],
  ['one is excluded', 'accept', [hub, participant('b', { probe: null })], { excluded: ['b'] }, 'none'],
  ['one with a similar name is excluded', 'accept', [hub, participant('web-12', { probe: null })], { excluded: ['web-1'] }, 'web-12: listener_not_probed'],
  ['one is evicted', 'accept', [hub, participant('b', { probe: null, status: 'evicted' })], {}, 'none'],
  ['one is suspended', 'accept', [hub, participant('b', { probe: null, status: 'suspended' })], {}, 'b: host_suspended'],
  ['a program was reloaded', 'accept', [hub, participant('b', { ...noListener, tokenFiles: [reloaded] })], {}, 'none'],
  ['a host has not tested the login', 'accept', [hub, participant('b', { ...noListener, loginTest: {} })], {}, 'b: login_test_pending'],
  ['a host is refused with the new login', 'accept', [hub, participant('b', { ...noListener, loginTest: { refusal: 'no entry' } })], {}, 'b: new_login_refused'],
  ['a program was not reloaded', 'accept', [hub, participant('b', { ...noListener, tokenFiles: [{ ...outdated, problem: 'token_file_reload_failed' }] })], {}, 'b: token_file_not_reloaded'],
  ['a program was not reloaded, without an error', 'accept', [hub, participant('b', { ...noListener, tokenFiles: [outdated] })], {}, 'b: token_file_not_reloaded'],
  ['the token files of a host are unknown', 'accept', [hub, participant('b', { ...noListener, tokenFiles: null })], {}, 'b: report_missing'],
  ['the token files of a host are unknown', 'observe', [hub, participant('b', { tokenFiles: null })], {}, 'b: report_missing'],
  ['one of two programs was not reloaded', 'accept', [hub, participant('b', { ...noListener, tokenFiles: [reloaded, outdated] })], {}, 'b: token_file_not_reloaded'],
  ['a host without verifiers has not used the new version', 'accept', [hub, participant('b', { ...noListener, provenVersion: null })], {}, 'none'],
  ['the program of an excluded host was not reloaded', 'accept', [hub, participant('b', { ...noListener, tokenFiles: [outdated] })], { excluded: ['b'] }, 'none'],
  ['a program was not reloaded without the old version', 'disable', [replica(disable), participant('b', { ...noListener, tokenFiles: [{ ...outdated, problem: 'token_file_reload_failed' }] })], {}, 'b: token_file_not_reloaded'],
  ['no participants', 'accept', [], {}, 'api: token_unassigned'],
  ['a verifier was not tested after a leak', 'accept', [hub, participant('b', { probe: null })], running, 'b: listener_not_probed'],
  ['a service was tested', 'accept', [hub, a, service('a/api')], {}, 'none'],
  ['a service was not tested', 'accept', [hub, a, service('a/api', { probe: null })], {}, 'a/api: service_not_probed'],
  ['a service has only the old version', 'accept', [hub, a, service('a/api', { probe: { ...acceptsBoth, accepts: [1] } })], {}, 'a/api: version_rejected'],
  ['a service accepts any token', 'accept', [hub, a, service('a/api', { probe: { ...acceptsBoth, randomRefused: false } })], {}, 'a/api: any_token_accepted'],
  ['a service has only the old version, and is excluded', 'accept', [hub, a, service('a/api', { probe: null })], { excluded: ['a/api'] }, 'none'],
  ['another service of the host is excluded', 'accept', [hub, a, service('a/api', { probe: null })], { excluded: ['a/ap'] }, 'a/api: service_not_probed'],
  ['the host of a service is excluded', 'accept', [hub, a, service('a/api', { probe: null })], { excluded: ['a'] }, 'none'],
  ['another host is excluded', 'accept', [hub, a, service('a/api', { probe: null })], { excluded: ['api', 'b'] }, 'a/api: service_not_probed'],
  ['a service is no longer reported', 'accept', [hub, a, service('a/api', { isGone: true })], {}, 'a/api: service_missing'],
  ['a service does not report who calls it, which matters later', 'accept', [hub, a, service('a/api', { reportsUsage: false })], {}, 'none'],

  ['a service needs no switch', 'switch', [hub, a, service('a/api', { switched: false, provenVersion: null })], {}, 'none'],
  ['all callers use the new version', 'switch', [hub, a], {}, 'none'],
  ['one was not switched yet', 'switch', [hub, a, participant('b', back)], {}, 'b: switch_pending'],
  ['one was switched but has used no version', 'switch', [hub, participant('b', { provenVersion: null })], {}, 'b: version_unused'],
  ['one was switched but uses the old version', 'switch', [hub, participant('b', { provenVersion: 1 })], {}, 'b: version_unused'],
  ['one uses the new version before it is switched', 'switch', [hub, participant('b', { switched: false })], {}, 'b: switch_pending'],
  ['one sends the old version again', 'switch', [hub, participant('b', { sendsOld: true })], {}, 'b: switched_back'],
  ['one has not confirmed the removal of the token', 'switch', [hub, a, participant('b', gone)], {}, 'b: release_unconfirmed'],
  ['one has not confirmed the removal during a rollback', 'reverting', [hub, participant('a', back), participant('b', gone)], {}, 'b: release_unconfirmed'],
  ['one has not confirmed the removal and may use the old version', 'observe', [hub, a, participant('b', gone)], {}, 'b: release_unconfirmed'],
  ['an excluded host has not confirmed the removal', 'switch', [hub, a, participant('b', gone)], { excluded: ['b'] }, 'none'],
  ['an evicted host has not confirmed the removal', 'switch', [hub, a, participant('b', { ...gone, status: 'evicted' })], {}, 'none'],
  ['one without the token needs no test', 'accept', [hub, a, participant('b', gone)], {}, 'none'],
  ['one has not confirmed the removal, which no longer matters', 'disable', [replica(disable), participant('a', disable), participant('b', gone)], {}, 'none'],
  ['one is offline', 'switch', [hub, participant('b', { ...back, fresh: false })], {}, 'b: host_offline'],
  ['a declared caller has no requirements', 'switch', [hub, a, caller('caller:cron')], {}, 'none'],
  ['there is only a declared caller', 'switch', [hub, caller('caller:cron')], {}, 'none'],
  ['there are no callers', 'switch', [hub], {}, 'api: token_unassigned'],
  ['there is only a declared caller during a rollback', 'reverting', [hub, caller('caller:cron')], {}, 'none'],
  ['one is unreadable', 'switch', [hub, participant('b', { unreadable: ['assignment'] })], {}, 'b: host_data_damaged'],
  ['one is excluded', 'switch', [hub, a, participant('b', back)], { excluded: ['b'] }, 'none'],
  ['after a leak, before the deadline', 'switch', [hub, a, participant('b', back)], running, 'b: switch_pending'],
  ['after a leak, after the deadline', 'switch', [hub, a, participant('b', back)], ended, 'none'],
  ['after a leak, without participants', 'switch', [], ended, 'api: token_unassigned'],
  ['after a leak, without a deadline', 'switch', [hub, a, participant('b', back)], endless, 'none'],

  ['all callers use only the new version', 'observe', [hub, a], {}, 'none'],
  ['a use of the old version', 'observe', [hub, participant('a', loud)], {}, 'a: quiet_window'],
  ['a use of the old version at the hub', 'observe', [replica(loud), a], {}, 'replica:local: quiet_window'],
  ['evidence from the future', 'observe', [hub, participant('a', { evidence: recorded(now + 1, now) })], {}, 'a: quiet_window'],
  ['evidence with an unreadable time', 'observe', [hub, participant('a', { evidence: recorded(Number.NaN, now) })], {}, 'a: quiet_window'],
  ['a verifier has not reported', 'observe', [hub, participant('a', { evidence: null })], {}, 'a: usage_unknown'],
  ['a verifier reported just in time', 'observe', [hub, participant('a', { evidence: recorded(now - 9_000, now - 100) })], {}, 'none'],
  ['a verifier has not reported recently', 'observe', [hub, participant('a', stale)], {}, 'a: usage_unknown'],
  ['a service saw only the new version', 'observe', [hub, a, service('a/api')], {}, 'none'],
  ['a service saw the old version', 'observe', [hub, a, service('a/api', loud)], {}, 'a/api: quiet_window'],
  ['a service does not report who calls it', 'observe', [hub, a, service('a/api', { reportsUsage: false })], {}, 'a/api: usage_unreported'],
  ['a service does not report who calls it, and is excluded', 'observe', [hub, a, service('a/api', { reportsUsage: false })], { excluded: ['a/api'] }, 'none'],
  ['a clone does not report who calls the service', 'observe', [hub, a, service('a/api', { reportsUsage: false, isCloned: true })], {}, 'a/api: host_cloned'],
  ['a clone does not report the service', 'observe', [hub, a, service('a/api', { isGone: true, isCloned: true })], {}, 'a/api: host_cloned'],
  ['the service of a cloned host reports', 'observe', [hub, a, service('a/api', { isCloned: true })], {}, 'none'],
  ['the host of a service is offline', 'observe', [hub, a, service('a/api', { reportsUsage: false, fresh: false })], {}, 'a/api: host_offline'],
  ['the host of a service is offline, and its report is old', 'observe', [hub, a, service('a/api', { ...stale, fresh: false })], {}, 'a/api: host_offline'],
  ['a service is no longer reported', 'observe', [hub, a, service('a/api', { isGone: true })], {}, 'a/api: service_missing'],
  ['a closed listener has no evidence', 'observe', [hub, participant('a', { isClosed: true })], {}, 'a: listener_closed'],
  ['it is unknown whether one has a listener', 'observe', [hub, participant('a', { ...noListener, verifies: null })], {}, 'a: report_missing'],
  ['a closed listener may still accept the old version', 'disable', [replica(disable), participant('a', { ...disable, isClosed: true })], {}, 'a: listener_closed'],
  ['a host without a listener has no evidence', 'observe', [hub, participant('a', noListener)], {}, 'none'],
  ['a token file has the old version', 'observe', [hub, participant('a', { tokenFiles: [{ name: 'nginx', isCurrent: false, isReloaded: false, problem: 'reload_failed' }] })], {}, 'a: token_file_outdated'],
  ['a token file has the new version', 'observe', [hub, participant('a', { tokenFiles: [{ name: 'nginx', isCurrent: true, isReloaded: true, problem: null }] })], {}, 'none'],
  ['one sends the old version again', 'observe', [hub, participant('a', { sendsOld: true })], {}, 'a: switched_back'],
  ['one joined and has used no version yet', 'observe', [hub, a, participant('b', { provenVersion: null })], {}, 'b: version_unused'],
  ['a host was not searched yet', 'observe', [hub, participant('a', { scan: null })], {}, 'a: scan_pending'],
  ['the search of a host timed out', 'observe', [hub, participant('a', { scan: { ...searched().scan, isComplete: false } })], {}, 'a: scan_timed_out'],
  ['a host was searched before this phase', 'observe', [hub, participant('a', { scan: { ...nothingSkipped, askedAtMs: now - 501, copies: [], more: 0 } })], {}, 'a: scan_pending'],
  ['a host was searched since this phase began', 'observe', [hub, participant('a', { scan: { ...nothingSkipped, askedAtMs: now - 500, copies: [], more: 0 } })], {}, 'none'],
  ['a host was searched long ago', 'observe', [hub, participant('a', { scan: { ...nothingSkipped, askedAtMs: now - 1, copies: [], more: 0 } })], { phaseStartedAtMs: now - limits.scanAgainMs }, 'a: scan_pending'],
  ['an offline host was not searched', 'observe', [hub, participant('a', { scan: null, fresh: false })], {}, 'a: host_offline'],
  ['an excluded host was not searched', 'observe', [hub, a, participant('b', { scan: null })], { excluded: ['b'] }, 'none'],
  ['a declared caller cannot be searched', 'observe', [hub, a, caller('caller:cron', { scan: null })], {}, 'none'],
  ['a host has a copy of the old version', 'observe', [hub, participant('a', searched(1))], {}, 'a: copy_found'],
  ['a host has a copy of the new version', 'observe', [hub, participant('a', searched(2))], {}, 'none'],
  ['a host has a copy of the new version during a rollback', 'reverting', [hub, participant('a', { ...back, ...searched(2) })], {}, 'a: copy_found'],
  ['a copy of the old version matters only later', 'switch', [hub, participant('a', searched(1))], {}, 'none'],
  ['an attacker sends the old version before the deadline', 'observe', [replica(loud), a], running, 'replica:local: quiet_window'],
  ['an attacker sends the old version after the deadline', 'observe', [replica(loud), a], ended, 'none'],

  ['all verifiers refuse the old version', 'disable', [replica(disable), participant('a', disable)], {}, 'none'],
  ['one still accepts the old version', 'disable', [replica(disable), a], {}, 'a: version_accepted'],
  ['one accepts any token', 'disable', [replica({ probe: { ...refusesOld, randomRefused: false } })], {}, 'replica:local: any_token_accepted'],
  ['one refuses everything', 'disable', [replica(disable), participant('a', { probe: { accepts: [], refuses: [1, 2], randomRefused: true } })], {}, 'a: version_rejected'],
  ['one still accepts the old version after a leak', 'disable', [replica(disable), a], ended, 'none'],
  ['a service still accepts the old version', 'disable', [replica(disable), participant('a', disable), service('a/api')], {}, 'a/api: version_accepted'],
  ['a service refuses the old version', 'disable', [replica(disable), participant('a', disable), service('a/api', disable)], {}, 'none'],

  ['all callers use the old version again', 'reverting', [hub, participant('a', back)], {}, 'none'],
  ['one still uses the new version', 'reverting', [hub, a], {}, 'a: switch_pending'],
  ['a caller sends the new version', 'reverting', [replica(loud), participant('a', back)], {}, 'replica:local: quiet_window'],
  ['all verifiers refuse the new version', 'withdrawing', [replica(withdrawn), participant('a', withdrawn)], {}, 'none'],
  ['one still accepts the new version', 'withdrawing', [replica(withdrawn), a], {}, 'a: version_accepted'],
];

describe('the blockers of a shared token', () => {
  it.each(cases)('%s (%s)', (_what, phase, participants, rotation, then) => {
    expect(summary(find(tokenRotation(phase, rotation), participants))).toBe(then);
  });

  // biome-ignore format: a table
  it.each<readonly [string, Phase, Participant, Reason]>([
    ['the most serious problem of a verifier', 'accept', participant('a', { probe: { accepts: [], refuses: [], randomRefused: false } }), { code: 'any_token_accepted' }],
    ['why a service was not tested', 'accept', service('a', { probe: null, problem: 'connection_refused' }), { code: 'service_not_probed', problem: 'connection_refused' }],
    ['which version is rejected', 'accept', participant('a', { probe: { ...acceptsBoth, accepts: [1] } }), { code: 'version_rejected', version: 2 }],
    ['which version is accepted', 'disable', participant('a'), { code: 'version_accepted', version: 1 }],
    ['which version is accepted during a rollback', 'withdrawing', participant('a'), { code: 'version_accepted', version: 2 }],
    ['which version the host must use', 'switch', participant('a', { provenVersion: 1 }), { code: 'version_unused', version: 2 }],
    ['which version the host must use during a rollback', 'reverting', participant('a', { switched: false }), { code: 'version_unused', version: 1 }],
    ['why a delivery is refused', 'switch', participant('a', { ...back, refusal: 'disk_full' }), { code: 'delivery_refused', problem: 'disk_full' }],
    ['since when a host is offline', 'accept', participant('a', { probe: null, fresh: false }), { code: 'host_offline', atMs: now - 1 }],
    ['that a host is offline, not that evidence is missing', 'observe', participant('a', { evidence: null, fresh: false }), { code: 'host_offline', atMs: now - 1 }],
    ['who sent the old version last', 'observe', participant('a', { evidence: { ...loud.evidence, sources: [source, { ...source, address: '127.0.0.9' }] } }), { code: 'old_version_used', version: 1, address: '127.0.0.23', userAgent: 'curl/8', atMs: now - 5, untilMs: now }],
    ['when the quiet window ends, if the caller is unknown', 'observe', participant('a', loud), { code: 'quiet_window', untilMs: now }],
    ['no end of an unreadable quiet window', 'observe', participant('a', { evidence: recorded(Number.NaN, now) }), { code: 'quiet_window' }],
    ['where a copy is, and how many more there are', 'observe', participant('a', searched(2, 1, 1)), { code: 'copy_found', version: 1, place: '/etc/1', more: 1, others: [{ place: '/etc/1' }] }],
    ['first a token file with an error', 'observe', participant('a', { tokenFiles: [{ ...reloaded, name: 'cron' }, { ...reloaded, problem: 'disk_full' }] }), { code: 'token_file_outdated', version: 2, tokenFile: 'nginx', problem: 'disk_full' }],
    ['an error before an update in progress', 'accept', participant('a', { tokenFiles: [{ ...outdated, name: 'env', problem: 'unreloaded' }, { ...outdated, problem: 'run_restart_failed' }] }), { code: 'token_file_not_reloaded', tokenFile: 'nginx', problem: 'run_restart_failed' }],
    ['a token file without an error', 'accept', participant('a', { tokenFiles: [reloaded, { ...outdated, name: 'cron' }] }), { code: 'token_file_not_reloaded', tokenFile: 'cron' }],
  ])('say %s (%s)', (_what, phase, participant, reason) => {
    const blockers = find(tokenRotation(phase), [participant]);
    expect(blockers).toEqual([{ who: 'a', sinceMs: now - 500, ...reason }]);
  });

  it('say which token has no participants', () => {
    const blockers = find(tokenRotation('switch'), []);
    expect(blockers).toEqual([{ who: 'api', code: 'token_unassigned', sinceMs: now - 500 }]);
  });
});

it.each([
  ['itself', false, 'a/api: version_rejected'],
  ['itself', true, 'a/api: host_offline'],
  ['hub', true, 'a/api: version_rejected'],
] as const)('blames a failed probe by %s on the silence of the host: %s', (probedBy, isSilent, expected) => {
  const probe = { accepts: [], refuses: [], randomRefused: true };
  expect(summary(find(tokenRotation('accept'), [service('a/api', { probe, probedBy, isSilent })]))).toBe(expected);
});

describe('a failing store', () => {
  const sender = { listsAccepted: false, keepsVersions: false };
  it.each([
    ['accept', { ...sender, keepsVersions: true }, 'store_modified', {}, false],
    ['accept', { ...sender, listsAccepted: true }, 'store_unreachable', {}, true],
    ['observe', sender, 'store_unreachable', {}, true],
    ['disable', sender, 'store_unreachable', {}, false],
    ['disable', sender, 'store_unreachable', running, true],
    ['disable', sender, 'store_reverted', {}, true],
    ['disable', { ...sender, keepsVersions: true }, 'store_unreachable', {}, true],
  ] as const)('in %s, as %o with %s and %o, blocks: %s', (phase, store, problem, terms, blocks) => {
    const writer = { ...a, tokenFiles: [{ ...outdated, store, problem }] };
    const blockers = find({ ...tokenRotation(phase), ...terms }, [hub, writer]);
    expect(blockers.some((blocker) => blocker.problem === problem)).toBe(blocks);
  });
});
