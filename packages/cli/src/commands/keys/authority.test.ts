import { expect, it } from 'vitest';
import * as given from '../../fixtures/answers.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const block = (label: string) => `-----BEGIN ${label}-----\nAAAA\n-----END ${label}-----`;
const certificate = block('CERTIFICATE');
const key = block('PRIVATE KEY');
const leaked = { ...given.leaked, rotation: { ...given.leaked.rotation, secret: 'authority' }, asleep: ['edge-3'] };
const rotate = (text: string) =>
  transcript(['authority', 'rotate', '/chain'], {
    answers: { rotateAuthority: leaked },
    files: { '/chain': { text } },
  });

it('never sends a private key to the hub', async () => {
  const refused = await rotate(key + certificate);
  expect([refused.asked, refused.stderr]).toEqual([[], expect.stringContaining('authority_chain_invalid')]);
  expect(refused.stderr).toMatch(/exactly\s+two\s+certificates/);
  expect((await rotate(certificate + key + certificate)).asked).toMatchObject([
    { body: { chain: `${certificate}\n${certificate}` } },
  ]);
});

it('lists sleeping hosts, and what an attacker with the old key can do', async () => {
  expect((await rotate(certificate + certificate)).stdout).toMatch(/asleep +edge-3.*present any identity/s);
});

it('says until when the hub waits for verifiers of JWTs, and offers no policy', async () => {
  const accepted = { by: 'the hub', reason: 'default', at: at(0) };
  const unverified = [
    { who: 'authority', code: 'jwt_key_recent', since: at(0), until: at(900), accepted, isWarning: true },
  ];
  const terms = { auto: 'all', batch: 1, deadline: null } as const;
  const rotation = { ...leaked.rotation, phase: 'accept', reason: 'planned', pausedBecause: null, terms } as const;
  const showRotation = { ...leaked, rotation, blockers: [], unverified, advancesAutomatically: false };
  const { stdout } = await transcript(['rotation', 'status', 'authority'], { answers: { showRotation } });
  expect(stdout).toMatch(/The hub waits for verifiers.*in\s15\smin.*advance authority --from accept\n$/s);
});

it('shows the versions within 80 columns', async () => {
  const row = { key: given.PINNED, expiresAt: at(315_360_000) };
  const showAuthority = {
    versions: [{ version: 2, issuing: true, root: row, intermediate: row }],
    bundle: certificate,
  };
  const { stdout } = await transcript(['authority', 'show'], { answers: { showAuthority } });
  expect(stdout).toMatch(/^version 2: issuing\n(.{1,80}\n){2}$/);
});

it.each([[[]], [['--new-root', 'b']], [['--root', 'a', '--new-root', 'b']]])(
  'signs with exactly one root: %j',
  async (flags) => {
    expect((await transcript(['authority', 'sign', 'request.pem', ...flags])).stderr).toContain(
      flags[0] === '--new-root' ? 'needs --trust-domain' : 'choose one root',
    );
  },
);
