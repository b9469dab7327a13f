/** What a check needs from its host. */
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import type { RunOutcome } from '../token-files/ports.ts';
import type { Reading } from './usage-metric.ts';

export type CheckCommand = Pick<CheckConfig, 'command' | 'unit' | 'user'>;

export interface CheckPorts {
  /** Runs the command with one value. `userAgent` marks a request as a probe. Never rejects. */
  readonly run: (check: CheckCommand, value: string, userAgent: string) => Promise<RunOutcome>;
  /** Reads one counter from a page of metrics. Never rejects. */
  readonly readMetric: (url: string, selector: string) => Promise<Reading>;
  /** Resolves to a text that changes at each start of the unit. It is empty if the unit does not run. */
  readonly currentRunOf: (unit: string) => Promise<string>;
  /** Restarts the unit, and resolves to the cause if it has not stayed up. Never rejects. */
  readonly restart?: (unit: string) => Promise<string | undefined>;
}

/** The check of a server, as part of the health test of its unit. */
export interface HealthCheck {
  readonly secret: string;
  /** Runs the check with this version, and after a failure with any other accepted one. Resolves to the cause if all fail. */
  run(version: number | undefined): Promise<string | undefined>;
}
