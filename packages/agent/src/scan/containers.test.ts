import { expect, it } from 'vitest';
import { findMount } from './container-mounts.ts';
import { containerOf, processOf } from './containers.fixture.ts';
import { containersOfCgroup, describePodman, readMonitor } from './containers.ts';

const ID = '0f'.repeat(32);
const CONMON = `/usr/bin/conmon -c ${ID} -b /data/${ID} -n web --exit-command /usr/bin/podman`;

it.each([
  [`0::/system.slice/docker-${ID}.scope`, [ID]],
  [`4:memory:/docker/${ID}\n1:name=systemd:/docker/${ID}`, [ID]],
  [`0::/system.slice/web.service/libpod-payload-${ID}`, [ID]],
  [`0::/machine.slice/libpod-conmon-${ID}.scope`, []],
  ['0::/system.slice/docker.service', []],
])('finds the container in %j', (cgroup, ids) => {
  expect(containersOfCgroup(cgroup)).toEqual(ids);
});

it('reads a container of Podman from its monitor, without the files that Podman has made', () => {
  const conmon = processOf(CONMON, { pid: 5, unit: 'web.service' });
  const inside = processOf('serve', { parent: 5, containers: [ID] });
  const mounts = [
    { type: 'bind', source: '/etc/token', destination: '/token' },
    { type: 'bind', source: `/data/${ID}/hosts`, destination: '/etc/hosts' },
    { type: 'proc', source: 'proc', destination: '/proc' },
  ];
  const monitor = { id: ID, name: 'web', bundle: `/data/${ID}` };
  expect(readMonitor(conmon)).toEqual(monitor);
  expect(describePodman(conmon, monitor, { process: { env: ['A=b=c'] }, mounts }, [conmon, inside])).toMatchObject({
    ...{ place: 'podman:web', pid: 7, unit: 'web.service', members: [inside] },
    settings: new Map([['environment.A', 'b=c']]),
    mounts: [{ source: '/etc/token', destination: '/token' }],
  });
  for (const other of [CONMON.replace(/ --exit.*/, ''), `${CONMON} --exec-attach`])
    expect(readMonitor(processOf(other))).toBeUndefined();
});

it.each([
  ['/srv/shop/token', '/srv/shop/token', 'file'],
  ['/srv/shop', '/srv/shop/conf/app.conf', 'folder'],
  ['/data', '/data/app.conf', 'folder'],
  ['/var/lib/docker/volumes/conf/_data', '/var/lib/docker/volumes/conf/_data/app.conf', 'folder'],
  ['/srv/shop', '/srv/shop/app.conf.bak', undefined],
  ['/srv/shop', '/srv/shop-2/app.conf', undefined],
  ['/', '/etc/app.conf', undefined],
  ['/etc', '/etc/app.conf', undefined],
  ['/home/ada', '/home/ada/app.conf', undefined],
  ['/var/lib/docker', '/var/lib/docker/volumes/conf/_data/app.conf', undefined],
])('ties a container that mounts %s to %s: %s', (source, path, tie) => {
  expect(findMount(containerOf({}, { mounts: [{ source, destination: '/mounted' }] }), path)).toBe(tie);
});
