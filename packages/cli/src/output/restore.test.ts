import type { RestoreAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';

const restore: RestoreAnswer = {
  ...{ problem: 'behind', recorded: 9, found: 7, hosts: [], operators: [], versions: [] },
  grants: {
    verifiers: [{ secret: 'fleet', name: 'billing', url: 'https://billing.example/', header: 'X-Node-Token' }],
    tokens: [{ secret: 'fleet', holders: ['web-1'], unlisted: 30 }],
    identities: [{ identity: '/service/db', holders: ['db-1'], unlisted: 0 }],
    unlistedIdentities: 2,
  },
  removedGrants: [{ kind: 'verifier', of: 'fleet', holder: 'billing' }],
};

it('rollcall hub accept-restore lists grants, and how to remove them', async () => {
  const answers = { restore, acceptRestore: restore };
  const { stdout } = await transcript(['hub', 'accept-restore', '--yes'], { answers });
  expect(stdout).toContain('  remove the verifier billing of fleet again.\n');
  expect(stdout).toContain('  https://billing.example/\n    rollcall secret verifier remove fleet billing\n');
  expect(stdout).toContain('  fleet: web-1 and 30 more (see `rollcall secret show fleet`)\n');
  expect(stdout).toContain('  /service/db: db-1\n  … and 2 more (see `rollcall identity list`)\n');
});

it('names the lost period, the kinds of change, and what hosts have shown', async () => {
  const found: RestoreAnswer = {
    ...restore,
    period: { source: 'backup', from: '2026-12-21T02:00:00Z', until: '2026-12-21T14:40:00Z' },
    shown: {
      hosts: 3,
      reported: 2,
      lockouts: [{ host: 'web-3', state: 'banned' }],
      credentials: ['pool web'],
      certificates: 2,
      authorities: 0,
      ahead: ['fleet'],
    },
  };
  const { stdout } = await transcript(['hub', 'accept-restore', '--yes'], {
    answers: { restore: found, acceptRestore: found },
  });
  expect(stdout.replace(/\s+/g, ' ')).toMatch(
    /backup of \S+02:00:00Z .*14:40:00Z.*Stores and issuers.*Pools.*2 of 3.*banned: web-3.*pool web.*2 revoked.*secret adopt fleet/,
  );
});

it.each(['missing', 'unreadable'])('--yes accepts no verifier while the trust record is %s', async (problem) => {
  const run = (found: RestoreAnswer) =>
    transcript(['hub', 'accept-restore', '--yes'], { answers: { restore: found, acceptRestore: found } });
  expect(await run({ ...restore, problem })).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('without --yes'),
  });
  const grants = { verifiers: [], tokens: [], identities: [], unlistedIdentities: 0 };
  expect((await run({ ...restore, problem, grants })).stdout).toContain('The hub accepted');
});

it.each([
  [7, true],
  [9, false],
  [10, false],
])('rollcall hub accept-restore compares change %i with 9 only if it is lower', async (found, isPrinted) => {
  const answers = { restore: { ...restore, found }, acceptRestore: restore };
  const { stdout } = await transcript(['hub', 'accept-restore', '--yes'], { answers });
  expect(stdout.includes('The last trust change')).toBe(isPrinted);
});

it('shows the lists without a terminal too, before anything is accepted', async () => {
  const { exit, stderr, asked } = await transcript(['hub', 'accept-restore'], { answers: { restore } });
  expect([exit, asked.length]).toEqual([2, 1]);
  expect(stderr).toContain('https://billing.example/');
});
