/** Scripts for the commands and attacks that concern hosts, their keys and the master key. */
import { actAsHubKeyOperator } from '../acts/hub-key-operator.ts';
import { actAsOperator } from '../acts/operator.ts';
import { cloneHost } from '../acts/recovery.ts';
import { pinOf } from '../reference-recovery.ts';
import type { Cue, Script } from '../scripts/script.ts';
import type { World } from '../world.ts';
import { attack, command, cutOff, MILD, machineOf, reconnect, refused, settled } from './cues.ts';

function hubKeyCommand(name: string): Cue<World> {
  return { until: `operator: ${name}`, act: (world) => actAsHubKeyOperator(world, name) };
}

/** Gives each use of the command time to take effect. */
function slowly(name: string, until: string): Cue<World> {
  return { until, act: (world) => actAsOperator(world, name), everyMs: 15_000 };
}

export const hostScripts: readonly Script<World>[] = [
  {
    name: 'host-commands',
    knobs: MILD,
    choices: { bans: true },
    cues: [
      settled,
      command('pin approve', 'an operator entered a wrong fingerprint'),
      command('pin approve', 'two operators acted at once'),
      ...['host suspend', 'host resume', 'host add'].map((name) => command(name)),
      command('host rejoin', 'a stolen token asked for a downgrade'),
      ...['host evict', 'host unban', 'host remove'].map((name) => command(name)),
    ],
  },
  {
    name: 'first-use',
    knobs: { ...MILD, existingFleet: true, firstUseMinAgeMs: 0 },
    cues: [
      command('pin accept-first-use', (world) => pinOf(world.snapshot, 'agent-1')?.trust_source === 'first-use'),
      command('pin confirm'),
      command('pin approve'),
    ],
    events: ['operator: pin accept-first-use'],
  },
  {
    name: 'stolen-tokens',
    knobs: { ...MILD, attacker: 'token', attackerEveryMs: 15_000, doubled: 0.2 },
    cues: [
      attack('token'),
      slowly('host rejoin', 'an attacker joined first'),
      slowly('host rejoin', '/v1/join 401'),
      slowly('host rejoin', 'a join was answered again'),
    ],
  },
  {
    name: 'master-rotation',
    knobs: MILD,
    choices: { masterReason: 'planned', hasDeadline: false, excludes: false },
    cues: [
      settled,
      cutOff('agent-3'),
      command('rotation start'),
      command('rotation start', refused('rotation_running')),
      command('rotation advance', refused('phase_blocked')),
      command('rotation pause'),
      command('rotation resume'),
      command('rotation set-deadline', refused('window_out_of_bounds')),
      command('rotation retire', refused('would_strand')),
      command('rotation exclude', ({ snapshot }) =>
        snapshot.rotations.some(({ excluded }) => excluded.includes('agent-3')),
      ),
      command('rotation retire'),
      reconnect,
    ],
    events: ['operator: rotation exclude', 'check: master key lockout: applied'],
  },
  {
    name: 'master-deadline',
    knobs: { ...MILD, faultyEvents: 0, doubled: 0.2 },
    choices: { masterReason: 'planned', hasDeadline: false, passesLastDeadline: true },
    cues: [settled, command('rotation start')],
    events: ['operator: rotation set-deadline', 'a version was refused after its deadline'],
  },
  {
    name: 'recoveries',
    knobs: { ...MILD, manyKeyProofs: true },
    choices: { masterReason: 'planned', clones: false },
    cues: [
      settled,
      command('pin rotate'),
      command('host recover'),
      slowly('rotation without waiting for hosts', 'a host recovered'),
      slowly('rotation without waiting for hosts', 'a recovery was repeated'),
    ],
  },
  {
    name: 'copied-disk',
    knobs: { ...MILD, hosts: 2, manyKeyProofs: true },
    choices: { masterReason: 'planned', clones: false },
    cues: [
      settled,
      { until: 'a stolen key asked for a downgrade', act: (world) => cloneHost(world, machineOf(world, 'agent-2')) },
      slowly('rotation without waiting for hosts', 'a copied disk was noticed'),
    ],
  },
  {
    name: 'hub-keys',
    knobs: MILD,
    cues: [
      settled,
      hubKeyCommand('hub-key request'),
      hubKeyCommand('hub-key rotate'),
      hubKeyCommand('hub-key rotate --now'),
      { ...attack('network', 'a stolen hub key misled a host that had missed the rotation'), everyMs: 5_000 },
    ],
    events: ['a fake hub was rejected'],
  },
  {
    name: 'attackers',
    knobs: MILD,
    cues: [
      settled,
      attack('master', 'an attacker guessed a key proof'),
      attack('bearer'),
      attack('recording'),
      { until: 'an exemption ended: impersonated' },
      attack('database', 'a row was replayed'),
      { ...attack('database', 'an exemption ended: replayed row'), everyMs: 10_000 },
      attack('database', 'a row was forged'),
      attack('disk'),
      attack('disk', ({ agents }) => [...agents.keys()].some((name) => name.endsWith('~attacker'))),
    ],
  },
];
