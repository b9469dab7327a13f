/** The choices that a script can fix. The dice make each one that is absent. */
import type { Handover } from '@rollcall/core/internal/run';
import type { Loss } from '../dependents/scenario.ts';
import type { Episode } from '../issuers/episodes.ts';
import type { Work } from '../issuers/schedules.ts';
import type { DiskOperation } from '../machines/disk.ts';
import type { Integration } from '../machines/service.ts';
import type { Subject } from '../replicas/scenario.ts';
import type { TokenKnobs } from '../token-knobs.ts';
import type { ServiceChoices } from '../units/services.ts';

export interface Choices {
  // Several scenarios
  /** Of each rotation of a token or the authority that an operator starts. */
  readonly reason?: 'planned' | 'leak';
  readonly auto?: 'off' | 'to_disable' | 'all';
  /** With it, the run has shared tokens. */
  readonly tokens?: Partial<TokenKnobs>;
  /** How many steps of rotations precede the backup, and how many a restore loses. */
  readonly steps?: { readonly kept: number; readonly lost: number };
  /** How much later a deadline is than the hub requires. */
  readonly deadlineSlackMs?: number;
  // fleet
  readonly masterReason?: 'planned' | 'leak';
  /** Whether an eviction bans the host. */
  readonly bans?: boolean;
  /** Whether a rotation of the master key starts with a deadline. */
  readonly hasDeadline?: boolean;
  /** Whether commands that would strand hosts exclude them. */
  readonly excludes?: boolean;
  /** Whether a host is cloned before a rotation that waits for no host. */
  readonly clones?: boolean;
  /** What fails on a disk that fails now and then. */
  readonly failingOperations?: readonly DiskOperation[];
  /** Whether the run ends with the deadline of a replaced master key. */
  readonly passesLastDeadline?: boolean;
  // certificates
  readonly hasNewRoot?: boolean;
  // replicas
  readonly subject?: Subject;
  readonly clocksApartMs?: number;
  /** Whether faults strike replicas at random. */
  readonly hasRandomFaults?: false;
  // hidden-callers
  /** One for each host. Every host then has a hidden caller. */
  readonly integrations?: readonly Integration[];
  /** With it, every kind of outage occurs, and processes end in this way. */
  readonly stop?: 'stopped' | 'killed';
  readonly hasMaintenance?: boolean;
  // turnover
  /** A partition, and an outage of the hub. Without them, the pool rotates. */
  readonly hasOutages?: boolean;
  /** The share of hosts that are terminated without leaving. */
  readonly vanishing?: number;
  // restores
  readonly damage?: 'restore' | 'restore without the trust record' | 'replayed row';
  // issuers
  readonly episodes?: readonly Episode[];
  /** The vendor lists its keys, and someone has made one by hand. */
  readonly hasStrayKey?: boolean;
  /** What has a long outage. */
  readonly outageOf?: 'vendor' | 'store';
  /** What is due during an outage, or while the issuer is gone. */
  readonly work?: Work;
  // dependents
  readonly loss?: Loss;
  readonly isIssued?: boolean;
  /** When the host is lost. `none` is before the rotation. */
  readonly phase?: string;
  /** What becomes of the agent on a lost host that has a service. */
  readonly agent?: 'ends' | 'is cut off';
  /** How long until a new host takes over. */
  readonly successorAfter?: number | 'the rotation';
  /** Whether a deployment tool keeps resetting the store. */
  readonly tampers?: boolean;
  // restarts
  /** One service for each, which uses all secrets. */
  readonly handovers?: readonly Handover[];
  readonly secrets?: readonly string[];
  /** Whether an init system starts a failed wrapper again. */
  readonly hasInit?: false;
  readonly budget?: string;
  /** Of each service. */
  readonly instances?: number;
  // units
  readonly service?: ServiceChoices;
  // keys
  /** How the first re-encryptions end. */
  readonly reencryptions?: readonly ('succeeded' | 'failed' | 'missed data')[];
}
