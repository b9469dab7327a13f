/** No host accuses a hub whose database has lost nothing. `audit-log/` checks the hubs that deserve an alarm. */
import { assertThat, type Check } from './invariant.ts';

export const witnessedLog: readonly Check[] = [
  {
    onAgentState: ({ hasLostRecords, coverage }, { name }, { audit }) => {
      const reason = audit.witness.alarm?.reason;
      if (reason === undefined) return;
      coverage.note(`audit alarm: ${reason}`);
      assertThat(hasLostRecords, 'witnessed log', () => `${name} raised a false alarm: ${reason}`);
    },
  },
];
