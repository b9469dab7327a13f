import { expect, it } from 'vitest';
import { isSearchedFolder, listNamedPaths } from './name-files.ts';

it.each([
  ['env_file: web.env', '/srv/shop/web.env'],
  ['env_file: [a.env, conf/web.env]', '/srv/shop/conf/web.env'],
  ['env_file:\r\n  - path: ../shared.env # for both\r\n', '/srv/shared.env'],
  ['env_file: ["a.env", "my secrets.env"]', '/srv/shop/my secrets.env'],
  ["include:\n  - '/opt/base/compose.yml'", '/opt/base/compose.yml'],
])('finds the file of %j', (text, path) => {
  expect(listNamedPaths('/srv/shop/compose.yaml', text)).toContain(path);
});

it('leaves out a file in a comment', () => {
  expect(listNamedPaths('/srv/compose.yaml', '# env_file: old.env\nweb')).toEqual(['/srv/web']);
});

it('searches no folder of the host or of a tool', () => {
  const folders = [
    '/',
    '/etc',
    '/var/lib/docker',
    '/srv/shop/node_modules',
    '/etc/shop',
    '/var/lib/docker/volumes/a/_data',
  ];
  expect(folders.filter(isSearchedFolder)).toEqual(['/etc/shop', '/var/lib/docker/volumes/a/_data']);
});
