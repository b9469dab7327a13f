/** systemd as the `Supervisor` of a unit. */
import type { Clock } from '@rollcall/core/ports';
import { factsOf } from './unit-facts.ts';
import type { Supervisor, Systemd } from './unit-ports.ts';

export function superviseBySystemd(systemd: Systemd, clock: Pick<Clock, 'now'>): Supervisor {
  return {
    glance: ({ unit }) => systemd.glance(unit),
    async show({ config: { unit } }) {
      const properties = await systemd.show(unit);
      if (properties === undefined) return 'systemctl does not answer';
      return {
        facts: factsOf(properties, clock.now(), systemd.uptimeMs()),
        readActivity: () => systemd.readActivity(properties),
        readEnding: (invocation) => systemd.readEnding(properties, invocation),
        // A unit keeps nothing from one start to the next.
        request: async (verb) => (verb === 'renew' ? undefined : systemd.request(verb, unit)),
      };
    },
  };
}
