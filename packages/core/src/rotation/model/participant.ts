/**
 * Describes the participants in the rotation of a shared token, as the hub knows them. A participant is a verifier (it
 * checks the token in requests), a caller (it sends the token), or both. The requirements of each phase are evaluated
 * against these records.
 *
 * A "probe" is a test request that shows which versions a verifier accepts. A "scan" is an agent's search for copies of
 * the token in files and processes.
 */

import type { WrapperNotes } from '../../run/port-claims.ts';
import type { Program } from '../../run/programs.ts';
import type { Reencrypter } from '../../run/reencryption.ts';
import type { Evidence } from '../evidence/evidence.ts';
import { awaitsValue } from './awaited-value.ts';
import { phases, type Rotation, type Side } from './phases.ts';
import type { RegisteredHost } from './registry.ts';

/**
 * What the hub knows about one participant and this token. `kind` is one of:
 * - `host`: a machine with an agent.
 * - `service`: a program on a host that checks the token. Its id is `HOST/NAME`, and it shares the state of its host.
 * - `replica`: a process of the hub.
 * - `caller`: a declared caller without an agent. Like a replica, it always counts as active, fresh and pinned.
 *
 * Three inherited fields have a specific meaning here. `provenVersion` is the version that the participant is assigned
 * to send, once a verifier has seen it do so. `sendsOld` means that it has used another version since. `disabled` means
 * that it has applied an assignment with only the new version.
 */
export interface Participant extends RegisteredHost {
  readonly kind: 'host' | 'replica' | 'caller' | 'service';
  /**
   * Whether it verifies the token: a replica, or a host with a listener, open or closed. `null`: unknown, because the
   * hub has not heard from the host since its start.
   */
  readonly verifies: boolean | null;
  /**
   * The host reported a listener earlier in this rotation. Without this, an attacker with its credential could report
   * that there is none.
   */
  readonly hadListener?: boolean;
  /** The listener was closed at the last report. It verifies nothing now, but may open at any time. */
  readonly isClosed: boolean;
  /** The host reported this service earlier in the rotation, but no longer does. The service may still be running. */
  readonly isGone?: boolean;
  /** Two machines recently used the identity of this service's host. The hub keeps the reports of only one. */
  readonly isCloned?: boolean;
  /** The `callerKey` of each caller of this service whose last request used the retiring version. */
  readonly callersBehind?: ReadonlySet<string>;
  /** Whether the hub learns who calls this service. */
  readonly reportsUsage?: boolean;
  /** Uses of this service that its evidence may be missing. */
  readonly gaps?: readonly CoverageGap[] | undefined;
  /** Set for a service behind `rollcall run --listen`. */
  readonly wrapper?: WrapperNotes | undefined;
  /** Set for a service that a check command tests: what that check covers. See `checked-services.ts`. */
  readonly check?: string | undefined;
  /**
   * Set if that check has a set command, which changes the value that the server stores. `state` is `pending` unless
   * the agent has reported on its current assignment.
   */
  readonly setCommand?: { readonly state: string; readonly cause?: string | undefined } | undefined;
  /** Why the service could not be probed. */
  readonly problem?: string;
  /** The error code of the hub's last probe of this verifier, if that got no usable answer. */
  readonly probeError?: string | undefined;
  /** Whether it sends the token along with its own credential. Nothing is known about declared callers. */
  readonly sends: boolean;
  /** When the hub issued the host's current assignment. */
  readonly assignedAtMs?: number | undefined;
  /** The token was unassigned, but the host may still use it until it confirms the removal. */
  readonly isReleased: boolean;
  /** Who probes the listener. A host's own probe is unverified, so it never disables a version automatically. */
  readonly probedBy: 'hub' | 'itself';
  /** The result of the latest probe since its current assignment; `null`: none yet. */
  readonly probe: Probe | null;
  /** The uses of the retiring version that this verifier has seen, or `null` if it has not reported. */
  readonly evidence: Evidence | null;
  /** The state of the host's token files, or `null` if the hub has not heard from the host since the hub started. */
  readonly tokenFiles: readonly TokenFileState[] | null;
  /**
   * Present while the host's test of a new database login has not passed. `untested` is set if the old login fails too.
   */
  readonly loginTest?: { readonly refusal?: string; readonly untested?: string } | undefined;
  /** Its agent can tell which of the running units read a file. */
  readonly seesUnits?: boolean | undefined;
  /** The host or pool that the operator listed as a user of the token. Set only with `seesUnits`, and not for `all`. */
  readonly namedAs?: string | undefined;
  /** The latest search of the host for copies of the token; `null`: none, or the hub does not know of it. */
  readonly scan: HostScan | null;
}

export interface Probe {
  readonly accepts: readonly number[];
  readonly refuses: readonly number[];
  /** Whether the verifier refused a random value. If it did not, it may accept any token. */
  readonly randomRefused: boolean;
  /** When the hub first saw this answer, if it refuses a version. */
  readonly refusedAtMs?: number;
}

export interface TokenFileState {
  readonly name: string;
  /** The path, if this is a managed file. */
  readonly path?: string | undefined;
  /** The file contains the version that the host should send. Compared by digest. */
  readonly isCurrent: boolean;
  /** The program that reads the file was reloaded after the current assignment. */
  readonly isReloaded: boolean;
  /** The error that the agent reported, if any. */
  readonly problem: string | null;
  /** Whether the configuration shows that a program checks tokens with it. Absent if the agent is too old to say. */
  readonly checksTokens?: boolean | undefined;
  /**
   * Whether a program restarts when the host switches, and in no other phase. Absent if the agent is too old to say.
   */
  readonly restartsAtSwitch?: boolean | undefined;
  /** For a key: whether its programs receive every accepted version. */
  readonly hasList?: boolean | undefined;
  /** Its server accepts a second token, so the file is not only for sending. */
  readonly hasSecondary?: boolean | undefined;
  /** For a key: the file has `send_only`. */
  readonly onlySigns?: boolean | undefined;
  readonly reencrypters?: readonly Reencrypter[] | undefined;
  readonly programs?:
    | readonly (Pick<Program, 'service'> &
        Partial<
          Pick<
            Program,
            'id' | 'state' | 'isBehind' | 'pendingEdit' | 'obstacle' | 'restartMs' | 'drains' | 'passedTrials'
          >
        >)[]
    | undefined;
  /** Whether each of the file's programs waits for a restart slot from the hub before it restarts. */
  readonly takesTurns?: boolean | undefined;
  /** Readers that may not see what the agent writes. */
  readonly gaps?: readonly CoverageGap[] | undefined;
  /** The host of the instance that prevents this file's program from restarting. */
  readonly waitsFor?: string | undefined;
  /** The service of that instance, if it is down and no restart of it is under way. */
  readonly downService?: string | undefined;
  /** For a store: its error, or the consumers that are behind. */
  readonly cause?: string | undefined;
  /**
   * Set for a store. `listsAccepted` says whether it contains the list of accepted tokens, and `keepsVersions` whether
   * it keeps earlier versions that the agent disables.
   */
  readonly store?: { readonly listsAccepted: boolean; readonly keepsVersions: boolean } | undefined;
}

/** Something that a source of evidence did not cover. */
export interface CoverageGap {
  readonly code: string;
  /** A path, a process or a network address. */
  readonly place?: string;
  readonly count?: number;
  /** The gap hides only uses of this version. */
  readonly version?: number;
}

/** Returns whether the gap means only that the agent has more of an access log to read, which needs only time. */
export function isCatchingUp({ code }: CoverageGap): boolean {
  return code === 'log_behind';
}

/** What the search of a host left out. */
export interface ScanCoverage {
  /** Whether the search finished within its time limit. */
  readonly isComplete: boolean;
  /** How many locations were skipped, including those that did not fit in `skipped`. */
  readonly unread: number;
  /** The skipped locations, with unreadable paths first. */
  readonly skipped: readonly SkippedPlace[];
  /** What else was left out. Absent if the agent is too old to say. */
  readonly gaps?: readonly CoverageGap[] | undefined;
}

interface SkippedPlace {
  readonly place: string;
  readonly reason: 'unreadable' | 'too_large' | 'protected_process';
  /** The reason that an operator gave for dismissing the location, or `null` if it is not dismissed. */
  readonly dismissed: string | null;
}

export interface HostScan extends ScanCoverage {
  /** When the hub requested this scan, which is before the scan started. */
  readonly askedAtMs: number;
  /** The phase restarts the host's programs, and the hub requested this scan before they had all restarted. */
  readonly predatesRestart?: boolean;
  /** The copies that were found, except the agent's own token files and copies that an operator dismissed. */
  readonly copies: readonly TokenCopy[];
  /** How many more copies the host has found than it reported, for all of its tokens. */
  readonly more: number;
  /** The versions of this token that have unreported copies. Absent if the host did not say, so it can be any. */
  readonly moreOf?: readonly number[] | undefined;
  /** What the scan searched. Absent if the agent is too old to say. */
  readonly covered?:
    | {
        readonly paths: readonly string[];
        readonly files: number;
        readonly processes: number;
        readonly processScope?: string | undefined;
      }
    | undefined;
  /** The copies and skipped locations that an operator has dismissed. A skipped location has no version. */
  readonly dismissed?: readonly (Partial<TokenCopy> & {
    readonly place: string;
    readonly reason: string;
    readonly by?: string;
  })[];
  /** The running programs that have an accepted version, and that Rollcall cannot give another one. */
  readonly unconnected?: readonly UnconnectedReader[];
  /** Copies that only an earlier search has found. */
  readonly gone?: readonly (TokenCopy & { readonly askedAtMs: number })[] | undefined;
}

export interface UnconnectedReader {
  readonly name: string;
  readonly version: number;
  /** Absent if the process has the token in its environment or arguments. */
  readonly file?: string | undefined;
  /** Whether the link to the file is uncertain: the program does not refer to it, or it contains only a hash. */
  readonly isGuess: boolean;
  /** Whether the program's copy is listed in the scan's `copies`. */
  readonly isListed: boolean;
}

export interface TokenCopy {
  readonly version: number;
  /** The path of a file, or the name of a process. */
  readonly place: string;
  readonly pid?: number;
}

/** Returns the id of a service, `HOST/NAME`. Neither part can contain a slash. */
export function serviceId(host: string, name: string): string {
  return `${host}/${name}`;
}

/** Returns whether the rotation does not wait for the participant. Excluding a host also excludes its services. */
export function isExcluded(id: string, excluded: ReadonlySet<string>): boolean {
  return excluded.has(id) || (id.includes('/') && excluded.has(id.slice(0, id.indexOf('/'))));
}

/** Returns the version that the rotation will disable: the old one, or the new one during a rollback. */
export function retiringVersion(rotation: Rotation): number {
  return isRollback(rotation) ? rotation.to : rotation.from;
}

/** Returns the version that stays in use: the new one, or the old one in a rollback or until the new one exists. */
export function stayingVersion(rotation: Rotation): number {
  return isRollback(rotation) || awaitsValue(rotation) ? rotation.from : rotation.to;
}

function isRollback({ phase }: Rotation): boolean {
  return phase === 'reverting' || phase === 'withdrawing' || phase === 'rolled_back';
}

/**
 * Returns the versions that a replica of the hub accepts in this phase. If `oldVerifies` is false, because the old
 * version's deadline has passed, that is only the new version.
 */
export function replicaAccepts(rotation: Rotation, oldVerifies: boolean): readonly number[] {
  if (!oldVerifies) return [rotation.to];
  return phases[rotation.phase].verifierAccepts.map((side: Side) => (side === 'old' ? rotation.from : rotation.to));
}
