import { expect, it } from 'vitest';
import { secret } from '../../fixtures/answers.fixture.ts';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const time = '2026-12-21T02:00:00.000Z';
const enabled = { version: 1, scheme: 'token', createdAt: time, state: 'enabled', verifyUntil: time } as const;
const caller = { verifier: 'service:web-1/api', address: '10.0.0.7', userAgent: 'cron', host: null, lastAt: time };

it.each([
  ['an outdated token file', { outdatedFiles: [{ host: 'web-3', name: 'worker', problem: 'unreloaded' }] }, 'web-3'],
  ['a caller of that version', { recentCallers: [{ ...caller, version: 1 }] }, '10.0.0.7'],
  ['a caller of another version', { recentCallers: [{ ...caller, version: 2 }] }, null],
])('rollcall secret disable with %s', async (_what, found, named) => {
  const answers = { showSecret: { ...secret, versions: [enabled], ...found }, disableVersion: secret };
  const disable = (...more: string[]) =>
    transcript(['secret', 'disable', 'api', '--version', '1', ...more], { answers });
  const { asked, stderr } = await disable();
  expect(asked).toHaveLength(named === null ? 2 : 1);
  expect(stderr).toContain(named ?? '');
  expect(await disable('--yes')).toMatchObject({ exit: 0, asked: { length: 2 } });
  expect((await transcript(['secret', 'show', 'api'], { answers })).stdout).toContain(named ?? '');
});

it('warns before it enables a version that may have leaked, and asks only on a terminal', async () => {
  const run = async (mayHaveLeaked: boolean, terminal?: string[], ...flags: string[]): Promise<boolean[]> => {
    const shown = { ...secret, versions: [{ ...enabled, mayHaveLeaked }] };
    const { stderr, exit, asked } = await transcript(
      ['secret', 'enable', 'api', '--version', '1', '--for', '1h', ...flags],
      {
        answers: { showSecret: shown, enableVersion: shown },
        ...(terminal && { terminal }),
      },
    );
    expect(asked).toHaveLength(exit === 0 ? 2 : 1);
    return [stderr.includes('may have leaked'), stderr.includes('[y/N]'), exit === 0];
  };
  expect(await run(true, ['n'])).toEqual([true, true, false]);
  expect(await run(true, ['y'])).toEqual([true, true, true]);
  expect(await run(true, [], '--yes')).toEqual([true, false, true]);
  expect(await run(true, undefined, '--quiet')).toEqual([true, false, true]);
  expect(await run(false, [])).toEqual([false, false, true]);
});

it.each([
  ['encrypts', true],
  ['signs', false],
] as const)('rollcall secret enable for a key that %s warns of its data: %s', async (use, isWarned) => {
  const shown = { ...secret, use, versions: [enabled] };
  const { stderr, exit } = await transcript(['secret', 'enable', 'api', '--version', '1', '--for', '1d'], {
    answers: { showSecret: shown, enableVersion: shown },
  });
  expect(exit).toBe(0);
  expect(/programs lose version 1 .*--verify command does not run.*Re-encrypt/.test(stderr.replace(/\s+/g, ' '))).toBe(
    isWarned,
  );
});
