/** Checks that a cutover never loses the value of its server, and never returns to a leaked one. */
import { setJournalNameOf } from '@rollcall/agent/internal/simulator';
import { Violation } from '../engine/scheduler.ts';
import type { Check } from '../invariants/invariant.ts';
import type { UnitHost } from '../units/host.ts';
import type { StoringServer } from './storing-server.ts';

/** Returns the check that the server's value would survive a power loss at any moment, on the hub or in the journal on `host`. */
export function checkValueIsStored(
  server: StoringServer,
  host: UnitHost,
  check: Parameters<typeof setJournalNameOf>[0],
): Check {
  return {
    onEveryStep({ snapshot, coverage }) {
      const { value, version } = server;
      if (value === '' || snapshot.tokenVersions.get(`${check.secret} ${version}`)?.text === value) return;
      const journal = host.machine.disk.durableContents().get(setJournalNameOf(check));
      if (journal === undefined || !Buffer.from(journal).includes(JSON.stringify(value)))
        throw new Violation('stored value', `the server accepts version ${version}, which no disk contains`);
      coverage.note("only the journal contained the server's value");
    },
  };
}

/** Returns the check that no assignment goes back from the version that replaces a leaked one. */
export function checkLeakIsFinal(secret: string): Check {
  return {
    onCommit(_world, before, after) {
      const rotation = after.tokenRotations.get(secret);
      if (rotation?.reason !== 'leak') return;
      for (const [key, { host, send }] of after.tokenAssignments)
        if (send < rotation.to_version && before.tokenAssignments.get(key)?.send === rotation.to_version)
          throw new Violation('no return after a leak', `${host} is told to send the leaked version ${send} again`);
    },
  };
}
