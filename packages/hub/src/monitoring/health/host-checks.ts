/**
 * Finds the hosts that need an operator's attention, for `rollcall hub status`, `rollcall doctor` and the metrics.
 * These are separate from the hub's self-checks, because a host must not be able to affect the hub's health.
 *
 * A host is *reverted* if it has gone back to an older version of a secret. It is *ahead* if it has a newer version
 * than the hub, which happens after the hub was restored from a backup.
 */
import { limits } from '@rollcall/core/limits';
import { describeEnding, describeReverted, describeUnconfirmed } from '@rollcall/core/wording';
import type { EndingRow, HubStatusAnswer } from '@rollcall/protocol';
import { listEndings } from '../../continuity/lost-changes/lost-rotations.ts';
import { listReverted, reversionsOf } from '../../fleet/liveness/show-reverted.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { listNames } from '../../http/list-names.ts';
import type { Using } from '../../hub.ts';
import { hasOverdueRenewal } from '../../keys/certificates/overdue-renewal.ts';
import { describeRequest, listOpenCompromises } from '../../operations/contain/show-compromises.ts';
import { isDiskCopied, recoveryOf } from '../../operations/show-fleet/show-host.ts';
import { isMajorityAhead, listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { listUnconfirmedAfterRotation } from '../../secrets/versions/unconfirmed-hosts.ts';
import { inSlices } from '../../transactions/in-slices.ts';

/**
 * Returns the hosts whose recovery is `waiting` for approval, whose disk was `copied`, whose certificate renewal is
 * `overdue`, and that are `reverted`. Reads only the cache, because overdue renewals matter most while the database is
 * down. Throws `unavailable` while the hub is still loading its hosts.
 */
export async function findHostProblems({ clock, registry, secrets, reports }: Using<'evidence'>) {
  const time = clock.read();
  const found: Record<'waiting' | 'copied' | 'overdue', string[]> = { waiting: [], copied: [], overdue: [] };
  const reverted: HostEntry[] = [];
  await inSlices(clock, registry.entries(), (entry) => {
    if (reversionsOf({ secrets, reports }, entry).length > 0) reverted.push(entry);
    if (entry.status !== 'active') return;
    if (recoveryOf({ clock }, entry) === 'waiting') found.waiting.push(entry.id);
    if (isDiskCopied({ clock }, entry)) found.copied.push(entry.id);
    if (hasOverdueRenewal(entry, time)) found.overdue.push(entry.id);
  });
  return { ...found, reverted };
}

/** Returns a failed check for each kind of host problem that exists, with advice. Checks that pass are omitted. */
export async function checkHosts(hub: Using<'evidence'>) {
  const { waiting, copied, overdue, reverted } = await findHostProblems(hub);
  const check = (name: string, hosts: readonly string[], fact: string, next = 'See `rollcall pin show HOST`.') =>
    hosts.length === 0 ? [] : [{ name, ok: false, detail: `${fact} ${listNames(hosts)}. ${next}` }];
  const askAgent = 'Run `rollcall agent status` on those hosts to see the cause.';
  const endings = await listEndings(hub);
  const ahead = new Map(await listHostsAhead(hub));
  // Omit secrets that must be rotated after a leak. For them, `hosts_ahead` would advise an adoption that the hub
  // refuses.
  for (const { secret, next } of endings) if (next === 'rotate_after_leak') ahead.delete(secret);
  const adoptable: string[] = [];
  for (const secret of ahead.keys()) if (await isMajorityAhead(hub, secret)) adoptable.push(secret);
  const next =
    adoptable.length === 0
      ? 'Too few hosts have confirmed these assignments with their host key or certificate for the hub to adopt them. If the database was not restored, investigate these hosts. The master key may have leaked too.'
      : `If the database was restored, run \`rollcall secret adopt NAME\` for ${listNames(adoptable)}.`;
  return [
    ...(await checkCompromises(hub)),
    ...check(
      'hosts_ahead',
      [...new Set([...ahead.values()].flat())],
      `These hosts report newer assignments of ${listNames([...ahead.keys()])} than the hub knows:`,
      next,
    ),
    ...checkEndings(endings),
    ...check('recoveries', waiting, 'These hosts are waiting for an operator to approve their recovery:'),
    ...check('copied_disks', copied, 'The disks of these hosts were copied or restored:'),
    ...check('host_certificates', overdue, 'Certificate renewal is overdue on', askAgent),
    ...(await checkReverted(hub, reverted)),
    ...(await checkUnconfirmed(hub)),
  ];
}

async function checkCompromises(hub: Using<'evidence'>): Promise<HubStatusAnswer['checks']> {
  const failed = (detail: string): HubStatusAnswer['checks'] => [{ name: 'compromised_hosts', ok: false, detail }];
  // Do not throw if the database fails: the status must still show the hub's own checks, which report the cause.
  const rows = await listOpenCompromises(hub).catch(() => undefined);
  if (rows === undefined) return failed('The hub cannot read its list of compromised hosts. Run `rollcall doctor`.');
  const [first, ...others] = rows;
  if (first === undefined) return [];
  const items = listNames(first.items.filter(({ state }) => state !== 'done').map(({ id }) => id));
  const more =
    others.length === 0
      ? ''
      : ` Other compromised hosts with remaining steps: ${listNames(others.map(({ host }) => host))}.`;
  const request = describeRequest(first);
  if (request !== undefined) return failed(request + more);
  return failed(
    `${first.host} was compromised. Remaining steps: ${items}. See \`rollcall host compromised ${first.host} --dry-run\`.${more}`,
  );
}

/** Reports the rotations that a restore has lost. Describes the first one, and lists the secrets of the others. */
function checkEndings([first, ...others]: readonly EndingRow[]) {
  if (first === undefined) return [];
  const names = listNames(others.map(({ secret }) => secret));
  const more = others.length === 0 ? '' : ` Also see \`rollcall secret show NAME\` for ${names}.`;
  return [{ name: 'lost_rotation', ok: false, detail: describeEnding(first) + more }];
}

/** Reports the hosts that have not confirmed that they reject the old version after a rotation. */
async function checkUnconfirmed(hub: Using<'evidence'>) {
  const rows = await listUnconfirmedAfterRotation(hub);
  if (rows.length === 0) return [];
  const facts = rows.map(({ secret, version, hosts }) => describeUnconfirmed(secret, version, listNames(hosts)));
  const shown = facts.slice(0, limits.namesInSentence).join(' ');
  return [{ name: 'unconfirmed_hosts', ok: false, detail: `${shown} See \`rollcall host show HOST\`.` }];
}

/** Reports reverted hosts. Describes only the first one in detail, because one outdated image can revert hundreds. */
async function checkReverted(hub: Using<'evidence'>, hosts: readonly HostEntry[]) {
  // Without the database, the hub's own checks fail, and the status must still show them.
  const [first] = await listReverted(hub, hub.db, hosts.slice(0, 1)).catch(() => []);
  if (first === undefined) return [];
  const { fact, fix } = describeReverted({ ...first, owners: first.owners.slice(0, 1) });
  const others = hosts.slice(1).map(({ id }) => id);
  const more = others.length === 0 ? '' : ` Also reverted: ${listNames(others)}.`;
  return [{ name: 'reverted_hosts', ok: false, detail: `${fact} ${fix}${more}` }];
}
