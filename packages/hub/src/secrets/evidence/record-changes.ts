/** Tells the rotation job which hosts it must judge again. */
import { isDisabling } from '@rollcall/core/auth-methods';
import { AUTHORITY } from '@rollcall/core/rotation';
import type { HostEntry } from '../../fleet/registry/registry.ts';
import { assignmentOf } from '../assignments/assignment-entries.ts';
import type { Samples } from '../rotation/samples.ts';
import { MASTER } from '../versions/secrets.ts';
import type { HostReport, ReportedService } from './host-reports.ts';

export function recordRead(samples: Samples, entry: HostEntry): void {
  samples.recordChange(entry.id, (secret) => concernsEveryHost(secret) || assignmentOf(entry, secret) !== undefined);
}

function concernsEveryHost(secret: string): boolean {
  return secret === MASTER || secret === AUTHORITY || isDisabling(secret);
}

/** A service that refuses the new version fails requests until hosts have returned, so its rotation must not rest. */
export function noteReport(samples: Samples, host: string, before: HostReport | undefined, after: HostReport): void {
  samples.recordChange(host);
  const known = new Set(before?.services.map(answerOf));
  for (const service of after.services) if (!known.has(answerOf(service))) samples.wake(service.secret);
}

function answerOf({ secret, name, problem, isGone, probe }: ReportedService): string {
  return JSON.stringify([secret, name, problem, isGone, probe]);
}
