import { expect, it } from 'vitest';
import { type FileFacts, inferReaders, type RunningUnit } from './likely-readers.ts';
import { indexPackages } from './packages.ts';

const nobody = { uid: 0, startsAsRoot: true, directories: [], folders: [], configured: new Set<string>() };
const running: RunningUnit[] = [
  { ...nobody, name: 'front.service', directories: ['/root'], folders: ['/opt/fleet', '/opt/front'] },
  { ...nobody, name: 'node.service', uid: 900, startsAsRoot: false, directories: ['/opt/fleet'] },
  { ...nobody, name: 'mail@-.service', configured: new Set(['/etc/psk']) },
];

it.each<[string, Partial<FileFacts>, string]>([
  ['/opt/fleet/one/node.env', {}, 'node.service directory'],
  ['/opt/fleet/one/node.env', { isNamed: true }, ''],
  ['/opt/fleet/one/node.env', { mode: 0o600 }, 'front.service directory'],
  ['/opt/fleet/one/node.env.bak-2', {}, ''],
  ['/opt/fleet/config.php', {}, ''],
  ['/opt/front/settings', {}, 'front.service directory'],
  ['/etc/node.key', { uid: 900, mode: 0o600 }, 'node.service user'],
  ['/etc/mail/a', { packageUnits: ['mail@.service', 'stopped.service'] }, 'mail@-.service package'],
  ['/etc/mail/sites-available/a', { packageUnits: ['mail@.service'] }, ''],
  ['/etc/psk', { isNamed: true }, 'mail@-.service configuration'],
  ['/root/token', {}, ''],
])('infers the readers of %s with %j', (path, facts, expected) => {
  const file = { path, uid: 0, mode: 0o644, packageUnits: [], isNamed: false, ...facts };
  expect([...inferReaders(file, running)].flat().join(' ')).toBe(expected);
});

const packages = indexPackages([
  ['/etc/web', '/etc/web/conf', '/etc/web/conf/a', '/etc/web/conf/b', '/lib/systemd/system/web.service'],
  ['/etc/web', '/etc/web/conf', '/etc/web/conf/php', '/etc/php', '/etc/cron.d', '/etc/default/php', '/etc/init.d/php'],
  ['/etc/web', '/etc/web/conf', '/etc/web/docs', '/etc/web/docs/a'],
]);

it.each([
  ['/etc/web/conf/own', ['web.service']],
  ['/etc/web/docs/own', ['web.service']],
  ['/etc/php/pool/own', ['php.service']],
  ['/etc/default/php', ['php.service']],
  ['/etc/cron.d/own', []],
  ['/etc/own', []],
])('gives %s to the units %j', (path, units) => {
  expect(packages.unitsOf(path)).toEqual(units);
});

it('gives a folder only to the package that has most of it', () => {
  expect(packages.foldersOf('php.service')).toEqual(['/etc/php']);
});
