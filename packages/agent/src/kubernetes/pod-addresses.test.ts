/** From the pods that the agent sees to the names that the hub gives. */
import { applyPodChanges, type PodDirectory, PodNames } from '@rollcall/core/internal/callers';
import { beforeEach, expect, it } from 'vitest';
import { PodAddresses } from './pod-addresses.ts';

const START = 29_000_000;
const MINUTE = 60_000;
const IP = '10.0.0.7';
const HUB_AHEAD_MS = 3_600_000;
const at = (minute: number): number => (START + minute) * MINUTE;

let addresses: PodAddresses;
let directory: PodDirectory | undefined;

beforeEach(() => {
  addresses = new PodAddresses('first');
  addresses.complete('shop');
  directory = undefined;
});

function see(job: string, from: number, until?: number, hostNetwork = false): void {
  const ownerReferences = [{ kind: 'Job', name: job, controller: true }];
  const metadata = { name: job, uid: job, ownerReferences, creationTimestamp: new Date(at(from)).toISOString() };
  const pod = { metadata, spec: { containers: [], hostNetwork }, status: { podIPs: [{ ip: IP }] } };
  addresses.see({
    namespace: 'shop',
    pod,
    isDeleted: until !== undefined,
    job: undefined,
    nowMs: at(until ?? from),
    clockAheadMs: 0,
  });
}

/** Returns the number of pods that were sent. */
function send(isLost = false): number {
  const report = addresses.report(isLost);
  addresses.reported(report);
  if (typeof report === 'string') return 0;
  directory = applyPodChanges(directory, report, { nowMs: at(10) + HUB_AHEAD_MS, sentAtMs: at(10) });
  return report.pods.length;
}

function nameAt(minute: number): string {
  const names = new PodNames(directory ? [{ directory, untilMs: at(20) + HUB_AHEAD_MS }] : []);
  return names.of(IP, at(minute) + HUB_AHEAD_MS, 'api-1/api');
}

it('resolves an address to the workload that had it at the time, and to none if that is uncertain', () => {
  see(`report-${START}`, 0, 2);
  see('migrate-20250101', 2);
  send();
  expect([-1, 1, 2, 3, 21].map(nameAt)).toEqual([IP, 'shop/cronjob/report', IP, 'shop/job/migrate-20250101', IP]);
});

it('sends only changes, and the whole directory after the hub has lost it', () => {
  see('a', 0, 1);
  expect([send(), send()]).toEqual([1, 0]);
  see('b', 2);
  directory = undefined;
  expect([send(), nameAt(3), send(true), nameAt(3)]).toEqual([1, IP, 2, 'shop/job/b']);
});

it('treats a pod that vanished while the agent was down as finished', () => {
  see('a', 0);
  send();
  addresses = new PodAddresses('second');
  send();
  expect([5, 15].map(nameAt)).toEqual(['shop/job/a', IP]);
});

it('does not attribute the address of a node to a host-network pod', () => {
  see('a', 0, undefined, true);
  expect([send(), nameAt(1)]).toEqual([0, IP]);
});
