/** Notices about programs that did not come back from a restart. They go out at once, in every phase and rehearsal. */
import { isRehearsal, isRunning, serviceId } from '@rollcall/core/rotation';
import type { Using } from '../../hub.ts';
import { FAULT_KEY, NOTICES_PER_ROUND } from './fault-notices.ts';
import { type Notice, toNames } from './notices.ts';

export function describeFailedRestarts({ restartTurns }: Using<'evidence'>): Notice[] {
  const failed = restartTurns.listFailed().slice(0, NOTICES_PER_ROUND);
  return failed.map(
    ({ host, id, service, state, cause, keys: [key = ''], tokenFiles: [tokenFile], secrets }): Notice => {
      const rotation = secrets.map((one) => one.rotation).find((one) => one && isRunning(one) && !isRehearsal(one));
      const secret = rotation?.secret ?? key.split(' ')[0];
      // The host has chosen the words of the cause, so only the number is repeated.
      const [, status] = /status (\d{1,3})\b/.exec(cause ?? '') ?? [];
      const how = status === undefined ? '' : `: it exited with status ${status}`;
      const now = state === 'lost' ? 'It is not running. ' : '';
      const text = `The service ${toNames([serviceId(host, service)])} did not come back from a restart${how}. ${now}Rollcall restarts no other instance. See the program's log, and \`rollcall host show ${host}\`.`;
      const items = [
        { who: host, code: 'run_restart_failed', tokenFile, service, exitStatus: status && Number(status) },
      ];
      const notice = { key: `${FAULT_KEY}restart ${host} ${id}`, text };
      if (rotation === undefined)
        return { ...notice, type: 'dependent.unhealthy', data: { secret, fault: 'token_file', count: 1, items } };
      const { phase, from, to } = rotation;
      const data = { secret, rotation: rotation.id, phase, from, to, reason: 'blocked', count: 1, items };
      return { ...notice, type: 'rotation.needs_operator', data };
    },
  );
}
