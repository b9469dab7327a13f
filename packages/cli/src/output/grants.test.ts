import type { RestoreAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { transcript } from '../transcript.fixture.ts';

it('rollcall hub accept-restore lists grants, and how to remove them', async () => {
  const restore: RestoreAnswer = {
    ...{ problem: 'behind', recorded: 9, found: 7, hosts: [], operators: [], versions: [] },
    grants: {
      verifiers: [{ secret: 'fleet', name: 'billing', url: 'https://billing.example/', header: 'X-Node-Token' }],
      tokens: [{ secret: 'fleet', holders: ['web-1'], unlisted: 30 }],
      identities: [{ identity: '/service/db', holders: ['db-1'], unlisted: 0 }],
      unlistedIdentities: 2,
    },
  };
  const answers = { restore, acceptRestore: restore };
  const { stdout } = await transcript(['hub', 'accept-restore', '--yes'], { answers });
  expect(stdout).toContain('  https://billing.example/\n    rollcall secret verifier remove fleet billing\n');
  expect(stdout).toContain('  fleet: web-1 and 30 more (see `rollcall secret show fleet`)\n');
  expect(stdout).toContain('  /service/db: db-1\n  … and 2 more (see `rollcall identity list`)\n');
});
