import type { Container } from '@rollcall/core/internal/units';
import type { RunningContainer } from '@rollcall/platforms/internal/docker';
import { describe, expect, it } from 'vitest';
import {
  countPlaceholders,
  hasMoved,
  listKnownAddresses,
  listNeighbors,
  listNetworksWithNames,
  PLACEHOLDER_LABEL,
} from './addresses.ts';

const at = (last: number): string => `172.18.0.${last}`;

function container(
  name: string,
  last: number,
  { attachment = {}, state = {}, labels = {}, network = 'edge' } = {},
): Container {
  return {
    Id: name,
    State: { Status: 'running', ...state },
    Config: { Labels: labels },
    NetworkSettings: {
      Networks: { [network]: { EndpointID: `first of ${name}`, IPAddress: at(last), ...attachment } },
    },
  } as never;
}

/** The engine's list has fewer fields than an inspection. */
function asListed(...all: Container[]): RunningContainer[] {
  return all.map(({ Id, Config, HostConfig, NetworkSettings }) => ({
    Id,
    Labels: Config.Labels,
    HostConfig,
    NetworkSettings,
  }));
}

describe('the number of placeholders', () => {
  const count = (taken: number[], wanted: number[], pool = {}, Scope = 'local') =>
    countPlaceholders(
      {
        Scope,
        IPAM: {
          Driver: 'default',
          Config: [{ Subnet: '172.18.0.0/16', Gateway: at(1), ...pool }, { Subnet: 'fd00::/64' }],
        },
        Containers: Object.fromEntries(taken.map((last) => [last, { IPv4Address: `${at(last)}/16` }])),
      },
      [...wanted.map(at), 'fd00::9'],
    );

  it('equals the number of free addresses below the service, whether or not the service runs', () => {
    expect([count([2, 3], [3]), count([2], [3]), count([3, 5, 9], [5]), count([3], [5])]).toEqual([0, 0, 2, 2]);
  });

  it('includes the address of a stopped replica that lies below a free one', () => {
    expect([count([2, 4], [2, 4]), count([], [2, 4]), count([], [2, 3])]).toEqual([1, 2, 0]);
  });

  it('leaves out the addresses that Docker does not assign', () => {
    expect(count([], [130], { IPRange: '172.18.0.128/25' })).toBe(2);
    expect(count([], [4], { AuxiliaryAddresses: { router: at(2) } })).toBe(1);
    expect(count([], [4], {}, 'swarm')).toBe(0);
  });
});

describe('the addresses of a service', () => {
  const web = container('shop/web', 3);
  const proxy = container('edge/proxy', 4);
  const list = (own: Container, ...others: Container[]) =>
    listKnownAddresses('compose:shop/web', [own], asListed(own, ...others));
  const [known = expect.unreachable()] = list(web, proxy);

  it('matter only if Docker has chosen them, and another container of any project shares the network', () => {
    expect(known).toMatchObject({ network: 'edge', addresses: [at(3)] });
    const fixed = container('shop/web', 3, { attachment: { IPAMConfig: { IPv4Address: at(3) } } });
    const placeholder = container('none', 2, { labels: { [PLACEHOLDER_LABEL]: 'compose:shop/web' } });
    expect([list(web), list(web, placeholder), list(fixed, proxy)]).toEqual([[], [], []]);
  });

  it("do not matter in Docker's default bridge, which resolves no names", () => {
    const onBridge = container('shop/web', 3, { network: 'bridge' });
    expect(list(onBridge, container('blog/web', 4, { network: 'bridge' }))).toEqual([]);
    expect(listNetworksWithNames([onBridge, web, proxy])).toEqual(['edge']);
  });

  it('are lost if the service runs at a different address, or outside the network', () => {
    const detached = { ...web, NetworkSettings: { Networks: {}, Ports: {} } };
    const stopped = container('shop/web', 2, { state: { Status: 'exited' } });
    const moves = [web, container('shop/web', 2), detached, stopped].map((one) => hasMoved(known, [one]));
    expect(moves).toEqual([false, true, true, false]);
  });

  it('are lost if only the IPv6 address changes', () => {
    const dual = (GlobalIPv6Address: string) => container('shop/web', 3, { attachment: { GlobalIPv6Address } });
    const [both = expect.unreachable()] = list(dual('fd00::3'), proxy);
    expect(['fd00::3', 'fd00::2'].map((address) => hasMoved(both, [dual(address)]))).toEqual([false, true]);
  });

  it('are not lost if a replica is down, or a further one starts', () => {
    expect(hasMoved({ ...known, addresses: [at(3), at(5)] }, [web])).toBe(false);
    expect(hasMoved(known, [web, container('shop/web', 5)])).toBe(false);
  });

  it('count as cached by a neighboring container until the neighbor restarts', () => {
    const restarted = container('edge/proxy', 4, { attachment: { EndpointID: 'second' } });
    const neighbors = [proxy, restarted].map((one) => listNeighbors(known, asListed(web, one)));
    expect(neighbors).toEqual([asListed(proxy), []]);
  });

  it('do not count as cached by a container that has crashed and not yet restarted', () => {
    expect(list(web, container('edge/proxy', 4, { attachment: { EndpointID: '', IPAddress: '' } }))).toEqual([]);
  });
});
