/** What a service needs from its host, and the requests that it answers there. */

import type { Claim } from '@rollcall/core/internal/run';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { ServiceConfig, TokenFileConfig } from '@rollcall/protocol';
import type { CheckPorts } from '../checks/check-ports.ts';
import type { SetCommandPorts } from '../checks/set-command/set-command-ports.ts';
import type { VerifyJwt } from '../identities/verify-jwt.ts';
import type { ProbeOutcome, ProbeResult } from '../listener/probe-plan.ts';
import type { PausedAs } from '../pauses/pause-markers.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { CheckAnswer } from './check-caller.ts';
import type { LogFiles } from './follow-log.ts';
import type { ListConnections } from './open-connections.ts';
import type { VerifyHost } from './verify-host.ts';
import type { ServicePods } from './wrapped-pods.ts';

export type ServiceTokenFile = TokenFileConfig & { readonly service: ServiceConfig };

/** The requests that a service sends to its agent. */
export interface ServiceRequests {
  check(rawHeaders: readonly string[], connection: string, url?: string): CheckAnswer | Promise<CheckAnswer>;
  /** Records all uses in the body, or throws and records none. */
  reportUsage(body: Uint8Array): void;
  /** Notes a report that was too large to read. */
  refuseUsage?(): void;
}

export interface ServiceSockets {
  close(): Promise<void>;
}

export interface ServicePorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly logFiles: LogFiles;
  /** Presents one token to the service. `mark` tells the probe from real callers in the service's usage. */
  readonly ask: (service: ServiceConfig, mark: string, token: string) => Promise<ProbeResult | ProbeOutcome>;
  /** `undefined` unless the service runs in the pods of a Kubernetes Service. */
  readonly openPods?: (service: ServiceConfig, tokenFile: ServiceTokenFile) => ServicePods | undefined;
  /** Opens the socket and the check port, or neither. */
  readonly open: (tokenFile: ServiceTokenFile, requests: ServiceRequests) => Promise<ServiceSockets>;
  readonly verifyHost: VerifyHost;
  readonly verifyJwt?: VerifyJwt;
  /** What the processes of `rollcall run` claim about this token file. */
  readonly readClaims?: (path: string) => readonly Claim[];
  /** Absent if services have no real sockets. */
  readonly listConnections?: ListConnections;
  /** Absent if services get their tokens without token files. */
  readonly tokenFiles?: ((name: string) => readonly TokenFileState[]) | undefined;
  /** Absent if this agent runs no checks. */
  readonly checks?: CheckPorts;
  /** Absent if no check of this agent has a set command. */
  readonly setCommands?: SetCommandPorts;
  /** Finds the pause of a check that has no token file. Absent if nothing pauses programs. */
  readonly pausedAs?: PausedAs | undefined;
}
