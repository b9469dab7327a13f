import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { NEEDRESTART_RULE } from './needrestart.ts';

it('suggests the same rule that the package installs', () => {
  const shipped = readFileSync(new URL('../../../../deploy/debian/needrestart.conf', import.meta.url), 'utf8');
  expect(shipped.split('\n').filter((line) => /^[^#]/.test(line))).toEqual([NEEDRESTART_RULE]);
});

it('exempts fronts and wrapped units, and no other unit, when Perl evaluates the rule', () => {
  const units = mkdtempSync(join(tmpdir(), 'rollcall-'));
  onTestFinished(() => rmSync(units, { recursive: true }));
  for (const file of [
    'rollcall-front-web.service',
    'web.service.d/rollcall-front.conf',
    'a@b.service.d/zz-rollcall.conf',
  ]) {
    mkdirSync(dirname(join(units, file)), { recursive: true });
    writeFileSync(join(units, file), '');
  }
  const rule = NEEDRESTART_RULE.replace('/etc/systemd/system', units);
  const listExempt = 'print join " ", grep { my $unit = $_; grep { $unit =~ $_ } keys %{$nrconf{override_rc}} } @ARGV';
  const names = ['rollcall-front-web.service', 'web.service', 'a@b.service', 'data@b.service'];
  const exempt = execFileSync('perl', ['-e', `${rule} ${listExempt}`, ...names], { encoding: 'utf8' });
  expect(exempt).toBe('rollcall-front-web.service a@b.service');
});
