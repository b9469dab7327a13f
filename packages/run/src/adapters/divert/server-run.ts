/** Where a front finds its server. */
import { readlinkSync } from 'node:fs';
import { invocationPathOf } from '../../divert/messages.ts';
import { attempt } from '../files/usable-files.ts';

export interface ServerRun {
  /** Of its present run. Empty if it has none. */
  readonly invocation: () => string;
  /** It was running before the front. */
  readonly isEarlier: boolean;
  /** Set for a container. Its network ends with this run, and so do all connections. */
  readonly group?: string;
}

export function runOfUnit(unit: string): ServerRun {
  const invocation = (): string => attempt(() => readlinkSync(invocationPathOf(unit))) ?? '';
  return { invocation, isEarlier: invocation() !== '' };
}
