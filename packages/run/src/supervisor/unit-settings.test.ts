import { serviceSettingsOf } from '@rollcall/core/internal/units';
import { describe, expect, it } from 'vitest';
import { findUnit, propertiesFromSettings, settingsFrom, type UnitSettings } from './unit-settings.ts';

const read = (...lines: readonly string[]): UnitSettings =>
  settingsFrom(propertiesFromSettings(serviceSettingsOf(['[Service]', ...lines].join('\n'))));

describe('the settings of a unit', () => {
  it('are those of systemd by default', () => {
    expect(read()).toEqual({ signal: 'SIGTERM', endings: ['SIGTERM'], others: 'signal', stopTimeoutMs: 90_000 });
  });

  it.each([
    ['TimeoutStopUSec=1min 30s', 90_000],
    ['TimeoutStopUSec=1h 500ms', 3_600_500],
    ['TimeoutStopUSec=infinity', Number.POSITIVE_INFINITY],
    ['TimeoutStopSec=600', 600_000],
    ['TimeoutStopSec=0', Number.POSITIVE_INFINITY],
    ['TimeoutStopSec=5\nTimeoutSec = 2m', 120_000],
    ['TimeoutStopSec=5\n#TimeoutStopSec=7', 5_000],
    ['TimeoutStopSec=5\nSendSIGKILL=no', Number.POSITIVE_INFINITY],
  ])('give the stop time of %j', (text, stopTimeoutMs) => {
    expect(read(text)).toMatchObject({ stopTimeoutMs });
  });

  it.each([
    ['KillSignal=3\nRestartKillSignal=3', 'SIGQUIT', ['SIGQUIT']],
    ['KillSignal=SIGWINCH', 'SIGWINCH', ['SIGWINCH']],
    ['KillSignal=INT\nRestartKillSignal=37', 37, ['SIGINT', 37]],
    ['KillSignal=SIGCONT', 'SIGTERM', ['SIGTERM']],
  ])('give the signals of %j', (text, signal, endings) => {
    expect(read(text)).toMatchObject({ signal, endings });
  });

  it.each([
    ['KillMode=control-group', 'signal'],
    ['KillMode=mixed', 'kill'],
    ['KillMode=mixed\nSendSIGKILL=no', 'leave'],
    ['KillMode=process', 'leave'],
    ['KillMode=none', 'leave'],
  ])('say what %j does with the other processes', (text, others) => {
    expect(read(text)).toMatchObject({ others });
  });

  it('name a directory only by its path', () => {
    const directories = ['/srv/a', '!/srv/a', '-/srv/a', '~', ''].map(
      (one) => read(`WorkingDirectory=${one}`).directory,
    );
    expect(directories).toEqual(['/srv/a', '/srv/a', '/srv/a', undefined, undefined]);
  });

  it('leave the limit of open files to a start script', () => {
    const limitOf = (command: string): number | undefined =>
      read('LimitNOFILESoft=1024', `ExecStart={ path=x ; argv[]=${command} ; ignore_errors=no }`).openFiles;
    expect([limitOf('/usr/bin/rollcall run -- app'), limitOf('/srv/start')]).toEqual([1_024, undefined]);
  });
});

it.each([
  ['0::/system.slice/system-web.slice/web@1.service\n', { name: 'web@1.service', isOfUser: false }],
  ['1:name=systemd:/system.slice/web.service/main\n0::/\n', { name: 'web.service', isOfUser: false }],
  ['0::/user.slice/user-1.slice/user@1.service/app.slice/web.service\n', { name: 'web.service', isOfUser: true }],
  ['1:name=systemd:/\n0::/system.slice/web.service\n', { name: 'web.service', isOfUser: false }],
  ['0::/user.slice/user-1.slice/session-4.scope\n', undefined],
])('finds the unit in %j', (cgroups, unit) => {
  expect(findUnit(cgroups)).toEqual(unit);
});
