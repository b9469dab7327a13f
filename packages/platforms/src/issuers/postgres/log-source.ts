/** A server's log. Only a marked login of the issuer proves that it is the right one, and that it has logins in a known form. */
import type { CallerMemory } from '../../compose-server.ts';
import type { UsageCursor } from '../../issuer.ts';
import type { LoggedLogin, Started } from './connection-log.ts';

export interface Marker {
  /** The application name of the login. */
  readonly name: string;
  readonly atMs: number;
}

export interface PostgresCursor extends UsageCursor {
  /** By process id, the logins whose first lines are before the position in the log file. */
  unfinished?: [number, Started][];
  /** For each server with a fetched log: the last marker that it has shown, and the later ones. */
  markers?: Record<string, { seen?: Marker; awaited: Marker[] }>;
  /** For each server, when its sessions were last read, by its own clock. */
  sessionsAtMs?: Record<string, number>;
  containers?: CallerMemory;
}

export interface LogCoverage {
  readonly delayMs: number;
  /** Why the log cannot serve as evidence. */
  readonly cause?: string | undefined;
}

export interface LogSource {
  /** Called before the marked login. */
  open?(cursor: PostgresCursor, onLogin: (login: LoggedLogin) => void): Promise<void>;
  /** Passes on each login once, in the order of the log. */
  read(cursor: PostgresCursor, marker: Marker, onLogin: (login: LoggedLogin) => void): Promise<LogCoverage>;
  close?(): Promise<void>;
}
