import { expect, it } from 'vitest';
import { listVariablePaths, mayHaveSettings } from './unit-places.ts';

it('takes the directories of a program from its variables, each once', () => {
  const variables = ['CATALINA_BASE=/var/lib/tomcat10', 'HOME=/var/lib/tomcat10/', 'CATALOG_DIR=/data/catalog'];
  expect(listVariablePaths(variables)).toEqual(['/var/lib/tomcat10', '/data/catalog']);
  expect(listVariablePaths(Array.from({ length: 99 }, (_, at) => `A${at}=/data/${at}`))).toHaveLength(16);
});

it.each([
  'PATH=/data/bin',
  'DIRS=/data/a:/data/b',
  'JAVA_HOME=/usr/lib/jvm/default-java',
  'CATALINA_TMPDIR=/data/scratch',
  'LOGS_DIRECTORY=/data/out',
  'NOTIFY_SOCKET=/run/systemd/notify',
  'ROOT=/',
  'DATA=data/app',
])('takes no directory from %s', (variable) => {
  expect(listVariablePaths([variable])).toEqual([]);
});

it('searches only a home directory that belongs to one program', () => {
  const homes = ['/', '/nonexistent', '/usr/sbin', '/var/lib', '/run/ircd', '/var/lib/exim4'];
  expect(homes.filter(mayHaveSettings)).toEqual(['/var/lib/exim4']);
});
