/** Notices about programs that did not come back from a restart. They go out at once, in every phase and rehearsal. */
import { isRehearsal, isRunning, serviceId } from '@rollcall/core/rotation';
import type { HostInstance } from '../../fleet/restarts/instances.ts';
import type { Using } from '../../hub.ts';
import { FAULT_KEY, NOTICES_PER_ROUND, toFaultNotice } from './fault-notices.ts';
import { type Notice, toNames } from './notices.ts';

export function describeFailedRestarts({ restartTurns }: Using<'evidence'>): Notice[] {
  return restartTurns.listFailed().slice(0, NOTICES_PER_ROUND).map(toNotice);
}

function toNotice(instance: HostInstance): Notice {
  const { host, id, service, cause = '', keys, tokenFiles, secrets } = instance;
  // The host has chosen the words of the cause, so only the number is repeated.
  const [, status] = /status (\d{1,3})\b/.exec(cause) ?? [];
  const exitStatus = status === undefined ? undefined : Number(status);
  const text = `The service ${toNames([serviceId(host, service)])} ${describeFailure(instance, exitStatus)} Rollcall restarts no other instance. See the program's log, and \`rollcall host show ${host}\`.`;
  const item = { who: host, code: 'run_restart_failed', address: undefined, userAgent: undefined };
  const items = [{ ...item, tokenFile: tokenFiles[0], service, exitStatus }];
  const key = `${FAULT_KEY}restart ${host} ${id}`;
  const rotation = secrets.map((one) => one.rotation).find((one) => one && isRunning(one) && !isRehearsal(one));
  if (rotation === undefined) {
    const [secret = ''] = keys[0]?.split(' ') ?? [];
    return toFaultNotice({ key }, text, { secret, fault: 'token_file', count: 1, items });
  }
  const { secret, phase, from, to } = rotation;
  const data = { secret, rotation: rotation.id, phase, from, to, reason: 'blocked' as const, count: 1, items };
  return { key, type: 'rotation.needs_operator', text, data };
}

function describeFailure({ state, cause = '' }: HostInstance, exitStatus: number | undefined): string {
  const how = (what: string): string => (exitStatus === undefined ? '' : `: ${what} exited with status ${exitStatus}`);
  if (cause.startsWith('drain_command')) return `could not be drained for a restart${how('the command')}.`;
  const what = cause.startsWith('restart_command') ? 'the command' : 'it';
  return `did not come back from a restart${how(what)}.${state === 'lost' ? ' It is not running.' : ''}`;
}
