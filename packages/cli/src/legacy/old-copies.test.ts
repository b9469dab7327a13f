import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { plainStyle } from '../output/style.ts';
import type { Context } from '../verb.ts';
import { createCopyList } from './old-copies.ts';

const JOB = 'kubernetes://shop/cronjobs/report#spec';
const HELM = 'kubernetes://shop/secrets/sh.helm.release.v1.shop.v';

it.each([
  [
    [JOB, `${HELM}1#release`, `${HELM}2#release`],
    ['secretKeyRef', 'dismiss'],
  ],
  [
    [JOB, '/etc/crontab'],
    ['secretKeyRef', 'Connect the programs on hosts'],
  ],
  [['/etc/app.env', '/etc/crontab'], ['Connect these programs']],
])('gives each fix for %j once', async (places, fixes) => {
  const copies = places.map((place) => ({ place, version: 1, dismissed: null }));
  const call = async (): Promise<object> => ({ stayingVersion: 2, hosts: [{ host: 'k8s', copies }] });
  const context = { hub: () => ({ call }), view: { width: 80, style: plainStyle, nowMs: 0 } };
  const status = { rotation: { secret: 'api' }, blockers: [{ who: 'k8s', code: 'copy_found', version: 1, more: 1 }] };
  const lines = await createCopyList(context as unknown as Context)(status as RotationStatus);
  const text = lines.join(' ').replaceAll(/\s+/g, ' ');
  expect(text.match(/secretKeyRef|dismiss|Connect .*?(?=, and)/g)).toEqual(fixes);
});
