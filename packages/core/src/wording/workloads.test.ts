import { expect, it } from 'vitest';
import { templatesOf } from '../legacy/wording.ts';

const until = '2026-01-01T00:00:00Z';

it.each([
  ['copy_found', { place: 'kubernetes://shop/cronjobs/report#spec' }, /secretKeyRef.*secret scan/],
  [
    'copy_found',
    { place: 'kubernetes://shop/secrets/sh.helm.release.v1.shop.v1#release' },
    /Helm.*dismiss.*secret scan/,
  ],
  ['copy_found', { place: '/etc/crontab' }, /^Run `rollcall secret scan SECRET` to see how to fix/],
  ['old_version_used', { address: 'shop/job/once' }, /secretKeyRef/],
  ['old_version_used', { address: '10.0.0.1' }, /rollcall run/],
  ['caller_not_switched', { address: 'shop/cronjob/report' }, /secretKeyRef/],
  ['caller_not_switched', { address: 'shop/cronjob/report', until }, /^If a copy or an old pod/],
  ['caller_not_switched', { address: '10.0.0.1', until }, /do nothing: the hub waits/],
])('fits the fix for %s to %j', (code, facts, fix) => {
  expect(templatesOf({ code, names: ['k8s/shop-api'], ...facts })[1]).toMatch(fix);
});
