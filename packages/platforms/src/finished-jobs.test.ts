import { expect, it } from 'vitest';
import { type ContainerEvent, findFinishedJob } from './finished-jobs.ts';

const labelsOf = (service: string) => ({ 'com.docker.compose.project': 'shop', 'com.docker.compose.service': service });
const event = (Action: string, service: string, exitCode = '0'): ContainerEvent => ({
  Action,
  Actor: { ID: service, Attributes: { ...labelsOf(service), exitCode } },
});
const running = Object.entries({ db: '172.18.0.2', web: '172.18.0.3' }).map(([Id, IPAddress]) => ({
  Id,
  Labels: labelsOf(Id),
  HostConfig: { NetworkMode: 'shop_default' },
  NetworkSettings: { Networks: { shop_default: { IPAddress, IPPrefixLen: 16, Gateway: '172.18.0.1' } } },
}));
const migration = [event('start', 'migrate'), event('die', 'migrate')];
const MIGRATE = 'compose:shop/migrate';

it.each([
  ['a free address', migration, '172.18.0.4', MIGRATE],
  ['an address that the next service has taken', [...migration, event('start', 'web')], '172.18.0.3', MIGRATE],
  ['beside a stopped service', [...migration, event('kill', 'old'), event('die', 'old')], '172.18.0.4', MIGRATE],
  ['the address of a service that has kept running', migration, '172.18.0.3', undefined],
  ['the host', migration, '172.18.0.1', undefined],
  ['another network', migration, '10.0.0.4', undefined],
  ['a socket', migration, '[local]', undefined],
  ['beside another job', [event('die', 'report'), ...migration], '172.18.0.4', undefined],
  ['after a failure', [event('die', 'migrate', '1')], '172.18.0.4', undefined],
  ['after a service has restarted itself', [event('die', 'web'), event('start', 'web')], '172.18.0.3', undefined],
  ['without a job', [], '172.18.0.4', undefined],
])('names a login: %s', (_title, events, address, expected) => {
  expect(findFinishedJob(events, running)(address)).toBe(expected);
});
