import { expect, it } from 'vitest';
import { listOwnPaths, scopeOf } from './layer-data.ts';

const changed = (Path: string) => ({ Path, Kind: 0 });
const added = (Path: string) => ({ Path, Kind: 1 });
const changes = [
  ...['/app', '/etc', '/etc/app.conf', '/tmp', '/var', '/var/log'].map(changed),
  ...['/app/uploads', '/app/uploads/a', '/app/uploads/a/1.png', '/app/app.pid', '/app/__pycache__/a.pyc'].map(added),
  ...['/tmp/x', '/tmpfile', '/var/log/app.log', '/data'].map(added),
  { Path: '/etc/motd', Kind: 2 },
];

it('lists what a container has written, without temporary files and mounts', () => {
  expect(listOwnPaths(changes, ['/data'])).toEqual([
    '/etc/app.conf',
    '/app/uploads/a/1.png',
    '/tmpfile',
    '/var/log/app.log',
  ]);
});

it('asks once for a folder that the image lacks, and never for a whole folder that it has', () => {
  const scopes = listOwnPaths(changes, ['/data']).map((path) => scopeOf(path, changes));
  expect(scopes).toEqual(['/etc/app.conf', '/app/uploads', '/tmpfile', '/var/log']);
  expect(listOwnPaths([...changes, added('/app/db.sqlite')], ['/data', ...scopes])).toEqual(['/app/db.sqlite']);
});
