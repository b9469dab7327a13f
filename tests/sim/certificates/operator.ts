/** An operator who rotates the authority, assigns a service identity, and disables host tokens. */

import { encodeHex } from '@rollcall/core/bytes';
import { changeIdentity, decideAuthMethodRule, requestAuthority, signOffline } from '@rollcall/hub/parts';
import { decodePem } from '@rollcall/x509';
import { type Act, hostsIn, if_, operator, registered } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { createKeyPair } from '../engine/key-pair.ts';
import type { World } from '../world.ts';
import { type CertificateLedger, HOST_TOKENS, SERVICE } from './ledger.ts';

const anyHost = (world: World) => world.dice.pick([...registered(world), 'agent-404']);

export function certificateActs(ledger: CertificateLedger): readonly Act[] {
  return [
    starting(ledger),
    advancing(ledger),
    excluding(ledger, (world) => [anyHost(world)]),
    {
      name: 'authority rollback',
      weight: () => if_(ledger.isRotating, 0.7),
      perform: (_world, hub) => rotations.rollBack(hub, 'authority', 'it was too early', operator),
    },
    ...(['assign', 'unassign'] as const).map(
      (change): Act => ({
        name: `identity ${change}`,
        weight: () => (change === 'assign' ? 1 : 0.5),
        perform: (world, hub) =>
          changeIdentity(hub, change, { identity: `/${SERVICE}`, hosts: [anyHost(world)] }, operator),
      }),
    ),
    {
      // A revocation needs one host that loses its certificate, and another one that gets the list.
      name: 'identity assign or unassign for a revocation',
      weight: () => 3,
      perform: (world, hub) => {
        const all = [...hostsIn(world, 'active')];
        const holders = all.filter((host) => ledger.certificatesOf(host).some(({ use }) => use === SERVICE));
        const hosts = holders.length > 1 ? holders.slice(1, 2) : all;
        return changeIdentity(hub, hosts === all ? 'assign' : 'unassign', { identity: `/${SERVICE}`, hosts }, operator);
      },
    },
    {
      name: 'auth-method deny host-token',
      weight: () => if_(ledger.holds(HOST_TOKENS), 1),
      perform: (world, hub) => {
        const exclude = world.dice.chance(0.3) ? [...registered(world)] : [];
        return decideAuthMethodRule(hub, 'host-token', { isAccepted: false, reason: 'mTLS only', exclude }, operator);
      },
    },
    {
      name: 'auth-method allow host-token',
      weight: () => if_(!ledger.holds(HOST_TOKENS), 0.2),
      perform: (_world, hub) => decideAuthMethodRule(hub, 'host-token', { isAccepted: true, reason: 'undo' }, operator),
    },
  ];
}

export function advancing(ledger: CertificateLedger): Act {
  return {
    name: 'authority advance',
    weight: () => if_(ledger.isRotating, 10),
    perform: (_world, hub) => rotations.advance(hub, 'authority', undefined, operator),
  };
}

export function excluding(ledger: CertificateLedger, choose: (world: World) => readonly string[]): Act {
  return {
    name: 'authority exclude',
    weight: () => if_(ledger.isRotating, 0.5),
    perform: (world, hub) =>
      rotations.exclude(hub, 'authority', { exclude: choose(world), reason: 'in repair' }, operator),
  };
}

/** `authority request`, `authority sign` and `authority rotate`. */
function starting(ledger: CertificateLedger): Act {
  const rootFiles = new Map<string, string>();
  return {
    name: 'authority rotate',
    weight: () => if_(!ledger.isRotating, 4),
    perform: async ({ dice, initialHub, knobs }, hub) => {
      const { request, trustDomain } = await requestAuthority(hub, operator);
      const file = rootFiles.get(encodeHex(ledger.issuing.root)) ?? initialHub.certificateRootFile;
      const nowMs = hub.clock.now();
      const ports = { random: dice.bytes, nowMs, generateKeyPair: () => createKeyPair(dice.bytes) };
      const { chain, revealRoot } = signOffline(
        request,
        (knobs.choices.hasNewRoot ?? dice.chance(0.7)) ? { trustDomain } : { file },
        ports,
      );
      rootFiles.set(encodeHex(decodePem('CERTIFICATE', chain)[1] as Uint8Array), revealRoot());
      const reason = knobs.choices.reason ?? (dice.chance(0.25) ? 'leak' : 'planned');
      const deadlineMs = reason === 'leak' ? nowMs + dice.between(8, 20) * knobs.heartbeatMs : null;
      const auto = knobs.choices.auto ?? dice.pick(['off', 'to_disable', 'all'] as const);
      await rotations.start(hub, { secret: 'authority', chain, reason, exclude: [], deadlineMs, auto }, operator);
    },
  };
}
