import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import type { Sender } from '../../access/authentication/authenticate.ts';
import { createEntry } from '../../fleet/registry/host-entry.ts';
import { createHeartbeatLimit, createSenderLimit, createUnlistedHeartbeatLimit } from './heartbeat-limit.ts';

/** Counts how many of `tries` simultaneous requests are accepted. */
function passed(tries: number, take: (turn: number) => number): number {
  return Array.from({ length: tries }, (_, turn) => take(turn)).filter((waitMs) => waitMs === 0).length;
}

const HOME = '192.0.2.1';
const ELSEWHERE = '198.51.100.1';
const MINUTE_MS = 60_000;

describe('the heartbeats of a host', () => {
  const x = {};
  const y = {};

  it('are limited for each running agent, independently of other hosts', () => {
    const limit = createHeartbeatLimit();
    expect(passed(1_000, () => limit.take(x, 'one', HOME, 0))).toBe(limits.heartbeatsBurst);
    expect(passed(1_000, () => limit.take(x, 'one', HOME, 1_000))).toBe(limits.heartbeatsPerSecond);
    expect(limit.take(y, 'one', HOME, 1_000)).toBe(0);
    // Each auth method has its own limit.
    expect(createHeartbeatLimit().take(x, 'one', HOME, 1_000)).toBe(0);
  });

  it('with its certificate are not limited by an attacker who has its token and instance id', () => {
    const entry = createEntry('web-1');
    const limit = createSenderLimit({ get: () => entry });
    const attacker = { authMethod: 'host-token', entry, version: 1, certificate: null } as Sender;
    const agent = { ...attacker, authMethod: 'mtls', certificate: { incarnation: entry.incarnation } } as Sender;
    expect(passed(1_000, () => limit(attacker, 'one', HOME, 0))).toBe(limits.heartbeatsBurst);
    expect(passed(1_000, () => limit(agent, 'one', HOME, 0))).toBe(limits.heartbeatsBurst);
  });

  it('are accepted during an hour-long flood from an attacker with its host token', () => {
    const limit = createHeartbeatLimit();
    expect(limit.take(x, 'true', HOME, 0)).toBe(0);
    let taken = 0;
    for (let second = 1; second <= 3_600; second += 1) {
      const nowMs = second * 1_000;
      for (let heartbeat = 0; heartbeat < 50; heartbeat += 1) {
        if (limit.take(x, `attacker ${second} ${heartbeat}`, HOME, nowMs) === 0) taken += 1;
      }
      if (second % 10 === 0) expect(limit.take(x, 'true', HOME, nowMs), `after ${second} s`).toBe(0);
    }
    expect(taken).toBeLessThanOrEqual(limits.heartbeatInstancesPerHost + 3_600_000 / limits.newInstanceEveryMs);
    expect(taken).toBeGreaterThan(300);
  });

  it('are accepted from an agent that a supervisor restarts in a loop', () => {
    const limit = createHeartbeatLimit();
    expect(passed(limits.heartbeatInstancesPerHost, () => limit.take(x, String(Math.random()), HOME, 0))).toBe(
      limits.heartbeatInstancesPerHost,
    );
    expect(limit.take(x, 'one more', HOME, 0)).toBe(limits.newInstanceEveryMs);
    expect(limit.take(x, 'one more', HOME, limits.newInstanceEveryMs)).toBe(0);
  });

  it('do not count against a host that is removed and added again', () => {
    const limit = createHeartbeatLimit();
    passed(1_000, () => limit.take(x, 'one', HOME, 0));
    expect(limit.take(x, 'one', HOME, 0)).toBeGreaterThan(0);
    expect(limit.take({}, 'one', HOME, 0)).toBe(0);
  });
});

describe('an attacker with a host token', () => {
  const host = {};
  /** Until then only the real host sends, so that the full burst for new instances is available. */
  const ALONE_UNTIL_MS = 305_000;
  /** How many heartbeats of the real host are rejected in ten minutes. */
  const heartbeatsOf = (
    limit: ReturnType<typeof createHeartbeatLimit>,
    everyMs: number,
    attacker: (nowMs: number) => void,
  ) => {
    let refused = 0;
    for (let nowMs = 0; nowMs < 10 * MINUTE_MS; nowMs += 100) {
      if (nowMs % everyMs === 0 && limit.take(host, 'true', HOME, nowMs) > 0) refused += 1;
      attacker(nowMs);
    }
    return refused;
  };

  it.each([
    ['ten seconds', 10_000, HOME],
    ['ten seconds, with an attacker in another network', 10_000, ELSEWHERE],
    ['a minute', limits.heartbeatMaxMs, HOME],
  ])(
    'who starts ten instances a second does not cause rejections of a host that sends a heartbeat every %s',
    (_, everyMs, from) => {
      const limit = createHeartbeatLimit();
      let attackers = 0;
      let taken = 0;
      const refused = heartbeatsOf(limit, everyMs, (nowMs) => {
        const come = nowMs === ALONE_UNTIL_MS ? limits.heartbeatInstancesPerHost : nowMs > ALONE_UNTIL_MS ? 1 : 0;
        for (let each = 0; each < come; each += 1) {
          attackers += 1;
          if (limit.take(host, `attacker ${attackers}`, from, nowMs) === 0) taken += 1;
        }
      });
      expect(refused).toBe(0);
      // Control: the flood happened, and most of it was rejected.
      expect(attackers).toBeGreaterThan(2_900);
      expect(taken).toBeGreaterThan(limits.heartbeatInstancesPerHost);
      expect(taken).toBeLessThan(100);
    },
  );

  it('does not displace the real host, even from many networks', () => {
    const limit = createHeartbeatLimit();
    let attackers = 0;
    const refused = heartbeatsOf(limit, 10_000, (nowMs) => {
      // Each instance sends repeatedly from a different network.
      attackers = Math.min(attackers + 1, 200);
      if (nowMs > 0) limit.take(host, `attacker ${attackers}`, `198.51.100.${attackers}`, nowMs);
      if (nowMs % 1_000 === 0)
        for (let i = 1; i <= attackers; i += 1) limit.take(host, `attacker ${i}`, `198.51.100.${i}`, nowMs);
    });
    expect(refused).toBe(0);
  });

  it('in another network does not prevent the real host from restarting, even after a hub restart', () => {
    let limit = createHeartbeatLimit();
    let attackers = 0;
    const flood = (fromMs: number, untilMs: number) => {
      for (let nowMs = fromMs; nowMs < untilMs; nowMs += 100) {
        attackers += 1;
        limit.take(host, `attacker ${attackers}`, ELSEWHERE, nowMs);
      }
    };
    expect(limit.take(host, 'true', HOME, 0)).toBe(0);
    flood(100, 10_000);
    expect(limit.take(host, 'restarted', HOME, 10_000)).toBe(0);
    flood(10_000, 20_000);
    expect(limit.take(host, 'restarted', HOME, 20_000)).toBe(0);
    limit = createHeartbeatLimit();
    flood(20_000, 30_000);
    expect(limit.take(host, 'restarted', HOME, 30_000)).toBe(0);
    // A known limitation: in the same network, the hub cannot tell a new instance of the host from one of the attacker.
    expect(limit.take(host, 'yet another', ELSEWHERE, 30_000)).toBeGreaterThan(0);
  });

  it('loses its slots after being idle for a few intervals', () => {
    const limit = createHeartbeatLimit();
    const many = limits.heartbeatInstancesPerHost;
    expect(passed(many, (turn) => limit.take(host, `attacker ${turn}`, ELSEWHERE, 0))).toBe(many);
    const laterMs = limits.heardKeptMs + 1;
    expect(passed(many, (turn) => limit.take(host, `true ${turn}`, HOME, laterMs))).toBe(many);
    // One network gets at most half of the slots. The other instances share the exhausted budget for new clients.
    expect(limit.take(host, 'true 0', HOME, laterMs)).toBe(0);
    expect(limit.take(host, `true ${many - 1}`, HOME, laterMs)).toBeGreaterThan(0);
  });
});

describe('unregistered hosts with a shared token', () => {
  /** Each host sends a heartbeat every ten seconds for ten minutes. */
  const refusedOf = (hosts: number, take: (host: number, nowMs: number) => number) => {
    let refused = 0;
    for (let nowMs = 0; nowMs < 10 * MINUTE_MS; nowMs += 10_000) {
      refused += hosts - passed(hosts, (host) => take(host, nowMs + host));
    }
    return refused;
  };

  it.each<[string, (host: number) => readonly [string | null, string]]>([
    ['with different names, from one network', (host) => [`agent-${host}`, HOME]],
    ['without names, from one network', () => [null, HOME]],
    ['with different names, from different networks', (host) => [`agent-${host}`, `10.0.${host >> 8}.${host & 255}`]],
    ['with the same name, from different networks', (host) => ['agent', `10.0.${host >> 8}.${host & 255}`]],
  ])('are never rejected: a thousand %s', (_, sender) => {
    const limit = createUnlistedHeartbeatLimit();
    const take = (host: number, nowMs: number) => {
      const [declared, from] = sender(host);
      return limit.take(declared, `instance ${host}`, from, nowMs);
    };
    expect(refusedOf(1_000, take)).toBe(0);
    // Control: each host has its own limit.
    expect(passed(1_000, () => take(7, 11 * MINUTE_MS))).toBe(limits.heartbeatsBurst);
    expect(take(8, 11 * MINUTE_MS)).toBe(0);
  });

  it('are not displaced by an attacker who has the token and invents or spoofs names', () => {
    const limit = createUnlistedHeartbeatLimit();
    let attackers = 0;
    const take = (host: number, nowMs: number) => {
      const waitMs = limit.take(`agent-${host}`, `instance ${host}`, HOME, nowMs);
      for (let each = 0; each < 50; each += 1) {
        attackers += 1;
        limit.take(`attacker-${attackers}`, `attacker ${attackers}`, each === 0 ? HOME : ELSEWHERE, nowMs);
        limit.take(`agent-${host}`, `attacker ${attackers}`, HOME, nowMs);
      }
      return waitMs;
    };
    expect(refusedOf(40, take)).toBe(0);
    expect(attackers).toBeGreaterThan(limits.unlistedHosts);
    // Other networks can still get slots.
    const nowMs = 10 * MINUTE_MS;
    expect(passed(100, (host) => limit.take(`new-${host}`, `new ${host}`, '203.0.113.1', nowMs))).toBe(100);
  });
});
