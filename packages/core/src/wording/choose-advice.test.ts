import { describe, expect, it } from 'vitest';
import { rows } from '../error-rows/index.ts';
import { formatFix } from '../remedies/fix.ts';
import type { Remedy } from '../remedies/remedy.ts';
import { needsFix } from '../rotation/model/verdict.ts';
import { adviceOf } from './choose-advice.ts';
import { blockerAdvice } from './explanations.ts';
import { type Finding, listFixes, toRemedyRow } from './next-steps.ts';
import { describeProblem, fillFacts } from './problems.ts';
import { unverifiedAdvice } from './unverified.ts';

const NOW = '2027-01-03T11:00:00Z';
const STUCK = { stuckSince: '2027-01-03T10:13:00Z' };
const blockers = Object.keys(blockerAdvice).map((code) => ({ code, who: 'web-1' }));
const items = Object.keys(unverifiedAdvice).map((code) => ({ code, who: 'web-1/api' }));
/** The errors that an agent can report for a token file. */
const errors = Object.keys(rows)
  .filter((code) => /^(?:token_file|managed_file|run|front|compose|store|check|service_paused)/.test(code))
  .map((problem) => ({ code: 'token_file_not_reloaded', who: 'web-1', tokenFile: 'api', problem }));
const all: Finding[] = [...blockers, ...blockers.map((one) => ({ ...one, ...STUCK })), ...items, ...errors];

const remedyOf = (finding: Finding): Remedy => adviceOf({ ...finding, names: [finding.who] })[1];

function explain(finding: Finding): string {
  const problem = { ...finding, names: [finding.who] };
  const { cause, advice } = describeProblem(problem, 'api');
  return fillFacts(`${cause} ${advice}`, problem, 'api', Date.parse(NOW));
}

it('advises waiting for exactly those blockers that the verdict expects to clear by themselves', () => {
  const disagree = (finding: Finding) => (remedyOf(finding).kind === 'wait') === needsFix(finding);
  const unlessReported = errors.filter(({ problem }) => problem !== 'token_file_restart_waiting');
  expect([...blockers, ...unlessReported].filter(disagree)).toEqual([]);
});

it('has every command of a remedy as data, and none in its prose', () => {
  const prose = (finding: Finding) => remedyOf(finding).text.filter((part) => typeof part === 'string');
  const hidden = all.filter((finding) => /`rollcall (?!run`)/.test(prose(finding).join('')));
  expect(hidden.map(({ code, problem }) => problem ?? code)).toEqual([]);
});

it('shows the same commands in the text and in JSON', () => {
  for (const finding of all) {
    const { commands, options } = toRemedyRow(finding, 'api');
    const printed = explain(finding).match(/(?<=`)rollcall (?!run`)[^`]+/g) ?? [];
    expect(printed.toSorted()).toEqual([...commands, ...options].map(formatFix).toSorted());
    expect(explain(finding)).not.toMatch(/\{\w+\}/);
  }
});

it('lists no command that changes what the fleet trusts in `fixes`, unless it needs an operator', () => {
  const unattended = listFixes(all, 'api').filter(({ needsPerson }) => needsPerson !== true);
  const lines = new Set(unattended.map(({ command, args }) => (args.includes('--dry-run') ? 'dry run' : command)));
  expect([...lines].sort()).toEqual([
    ...['agent probe', 'agent status', 'audit list', 'auth-method list', 'doctor', 'host show'],
    ...['hub status', 'pin show', 'secret scan', 'secret show', 'service check', 'service list', 'status'],
  ]);
});

it('names the error of a file as the cause, with its path and its own remedy', () => {
  const finding = { code: 'token_file_outdated', who: 'web-1', tokenFile: 'file-1', path: '/etc/api.env' };
  expect(explain({ ...finding, problem: 'token_file_disk_full' })).toMatch(
    /^The disk for a token file is full \(token_file_disk_full: \/etc\/api\.env\)\. Free some space\./,
  );
  expect(explain({ ...finding, problem: 'from_a_newer_agent' })).toMatch(
    /\(from_a_newer_agent\)\. Run `rollcall agent status`/,
  );
  expect(explain({ ...finding, problem: 'managed_file_unusable', place: '/etc/api.env: it is immutable' })).toContain(
    '(managed_file_unusable: /etc/api.env: it is immutable).',
  );
  expect(explain(finding)).toMatch(/Wait a few heartbeats\.$/);
});

describe('a blocker that is stuck', () => {
  const finding = { code: 'scan_pending', who: 'web-1' };

  it('says how long it has been stuck, and suggests a command', () => {
    expect(toRemedyRow(finding, 'api')).toEqual({ kind: 'wait', commands: [], options: [] });
    expect(explain({ ...finding, ...STUCK })).toMatch(/^Stuck for 47 min,/);
    expect(toRemedyRow({ ...finding, ...STUCK }, 'api')).toMatchObject({
      kind: 'run',
      commands: [{ host: 'web-1', command: 'agent status', args: [] }],
    });
  });
});

it('offers to accept a single request, and quotes the name of its caller', () => {
  const call = { code: 'caller_not_switched', who: 'web-1/api', address: '192.0.2.7', at: NOW, until: NOW };
  const optionsFor = (userAgent: string) => toRemedyRow({ ...call, userAgent }, 'api').options.map(formatFix);
  expect(optionsFor('curl/8.5.0')).toEqual([
    `rollcall rotation accept api caller_not_switched '192.0.2.7 curl/8.5.0 at ${NOW}' --reason TEXT`,
  ]);
  expect(toRemedyRow({ ...call, userAgent: 'curl/8.5.0', count: 3 }, 'api')).toMatchObject({
    kind: 'wait',
    options: [],
  });
  expect(optionsFor('x` `rm')).toEqual(['rollcall rotation accept api caller_not_switched CALL --reason TEXT']);
});

it('advises wrapping a caller on its own host, and not on the host of the service', () => {
  const call = { code: 'old_version_used', who: 'control/api', address: '192.0.2.7' };
  expect(toRemedyRow({ ...call, place: 'web-1' }, 'api').options).toMatchObject([{ command: 'run', host: 'web-1' }]);
  expect(toRemedyRow(call, 'api').options[0]).not.toHaveProperty('host');
});

it('excludes a host with the command that starts the rotation, if none is running', () => {
  const optionsWith = (start?: { command: string; args: string[] }) =>
    toRemedyRow({ code: 'host_offline', who: 'web-1' }, 'api', start).options.map(formatFix);
  expect(optionsWith()).toEqual(['rollcall rotation exclude api web-1 --reason TEXT']);
  expect(optionsWith({ command: 'rotation start', args: ['api'] })).toEqual([
    'rollcall rotation start api --exclude web-1',
  ]);
});
