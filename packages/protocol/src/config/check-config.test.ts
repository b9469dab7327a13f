/** The settings of checks and secondaries in the configuration of an agent. */
import { isRollcallError } from '@rollcall/core/errors';
import { describe, expect, it } from 'vitest';
import { readAgentConfig } from './agent-config.ts';
import { checkNameOf } from './check-config.ts';

const CHECK = { name: 'hostd-check', secret: 'fleet', command: 'ping "$SECRET_FILE"', token_files: ['/etc/token'] };
const FILE = { name: 'hostd', secret: 'fleet', path: '/etc/token', in_place: true };
const METRIC = { metrics_url: 'https://127.0.0.1:7070/metrics', usage_metric: 'hits{kind="old"}' };

function read(main: object, ...dropIns: object[]) {
  const sources = dropIns.map((one, at) => ({ file: `agent.d/${at}.yaml`, text: JSON.stringify(one) }));
  return readAgentConfig({ file: 'agent.yaml', text: JSON.stringify(main) }, {}, {}, sources);
}

function problemsOf(main: object, ...dropIns: object[]): string {
  try {
    read(main, ...dropIns);
  } catch (error) {
    if (!isRollcallError(error, 'config_invalid')) throw error;
    return JSON.stringify(error.details['problems']);
  }
  return 'accepted';
}

describe('a check', () => {
  it('is read with all its settings, from the main file and from drop-ins', () => {
    const full = { ...CHECK, ...METRIC, name: 'full', unit: 'hostd.service', user: 'hostd', health_only: true };
    const minimal = { name: 'hostd-check', secret: 'fleet', command: CHECK.command, tokenFiles: ['/etc/token'] };
    expect(read({ checks: [CHECK] }, { checks: [full] }).checks).toEqual([
      minimal,
      {
        ...{ ...minimal, name: 'full', unit: 'hostd.service', user: 'hostd', healthOnly: true },
        ...{ metricsUrl: METRIC.metrics_url, usageMetric: METRIC.usage_metric },
      },
    ]);
  });

  it.each<[object, RegExp]>([
    [{ command: undefined }, /command/],
    [{ command: ' ' }, /command: must be a shell command/],
    [{ command: ['ping'] }, /command: must be a shell command/],
    [{ token_files: '/etc/token' }, /token_files: must be a list/],
    [{ unit: 'hostd' }, /unit: must be the full name of a service/],
    [{ metrics_url: undefined }, /set both metrics_url and usage_metric/],
    [{ usage_metric: undefined }, /set both metrics_url and usage_metric/],
    [{ metrics_url: 'file:///metrics' }, /metrics_url: must be/],
    [{ usage_metric: 'rate(hits[5m])' }, /usage_metric: must be the name of a metric/],
  ])('is refused with %o', (changes, problem) => {
    expect(problemsOf({ checks: [{ ...CHECK, ...METRIC, ...changes }] })).toMatch(problem);
    expect(problemsOf({ checks: [{ ...CHECK, ...METRIC }] })).toBe('accepted');
  });

  it('needs a name that no other check or token file has', () => {
    const taken = /another check or token file has this name/;
    expect(problemsOf({ checks: [CHECK, CHECK] })).toMatch(taken);
    expect(problemsOf({ checks: [CHECK] }, { checks: [CHECK] })).toMatch(taken);
    expect(problemsOf({ checks: [CHECK] }, { token_files: [{ ...FILE, name: CHECK.name }] })).toMatch(taken);
    expect(problemsOf({ checks: [CHECK] }, { token_files: [FILE] })).toBe('accepted');
  });

  it('has a valid name even if its service has the longest possible name', () => {
    expect(checkNameOf('hostd')).toBe('hostd-check');
    expect(problemsOf({ checks: [{ ...CHECK, name: checkNameOf('a'.repeat(64)) }] })).toBe('accepted');
  });
});

describe('a secondary', () => {
  const WITH_FILE = { ...FILE, secondary: '/etc/token.old' };

  it.each([
    [
      { ...WITH_FILE, reload_unit: 'hostd.service' },
      { kind: 'file', path: '/etc/token.old' },
    ],
    [
      { ...FILE, secondary: 'OLD', secondary_empty: true },
      { kind: 'variable', variable: 'OLD', isEmptyWhenIdle: true },
    ],
    [
      { ...FILE, secondary: 'list:json' },
      { kind: 'list', format: 'json' },
    ],
  ])('is read from %j', (file, secondary) => {
    expect(read({ token_files: [file] }).tokenFiles?.[0]?.secondary).toEqual(secondary);
  });

  it.each<[object, RegExp]>([
    [{ in_place: undefined }, /secondary: requires in_place/],
    [{ secondary: '/etc/token' }, /must be a different file from path/],
    [{ secondary: '/etc/../etc/token' }, /must be an absolute path/],
    [{ secondary: 'list:yaml' }, /must be an absolute path/],
    [{ restart_unit: 'hostd.service' }, /cannot be combined with a restart/],
    [{ secondary: undefined, secondary_empty: true }, /requires a secondary that is a file or a variable/],
    [{ secondary: 'list:comma', secondary_empty: true }, /requires a secondary that is a file or a variable/],
  ])('is refused with %o', (changes, problem) => {
    expect(problemsOf({ token_files: [{ ...WITH_FILE, ...changes }] })).toMatch(problem);
    expect(problemsOf({ token_files: [WITH_FILE] })).toBe('accepted');
  });

  it.each([
    ['the path', { path: '/etc/token.old' }],
    ['the secondary', { secondary: '/etc/token.old' }],
  ])('cannot also be %s of another token file', (_what, changes) => {
    const other = { ...FILE, name: 'other', path: '/etc/other' };
    expect(problemsOf({ token_files: [WITH_FILE, { ...other, ...changes }] })).toMatch(/cannot be shared/);
    expect(problemsOf({ token_files: [{ ...other, ...changes }] }, { token_files: [WITH_FILE] })).toMatch(
      /cannot be shared/,
    );
    expect(problemsOf({ token_files: [WITH_FILE, other] })).toBe('accepted');
  });
});
