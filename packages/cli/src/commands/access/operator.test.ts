import { describe, expect, it } from 'vitest';
import { OPERATOR_TOKEN } from '../../fixtures/answers.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const given = { name: 'ada', role: 'admin' as const, token: OPERATOR_TOKEN };

describe('rollcall operator', () => {
  it.each([
    [['operator', 'add', 'ada', '--role', 'admin'], { addOperator: given }],
    [['operator', 'rotate-token', 'ada'], { rotateOperatorToken: given }],
  ])('%j prints only the token to standard output', async (words, answers) => {
    const { stdout, stderr } = await transcript(words, { answers });
    expect(stdout).toBe(`${OPERATOR_TOKEN}\n`);
    expect(stderr).toContain('--operator-token-file');
  });

  it('rotate-token and remove list the hosts for which the operator has issued a join token', async () => {
    const answers = {
      rotateOperatorToken: { ...given, unusedJoinTokens: ['web-2'] },
      removeOperator: { name: 'ada', role: given.role, addedAt: at(-7_200), revokedJoinTokens: ['web-2'] },
    };
    const rotated = await transcript(['operator', 'rotate-token', 'ada'], { answers });
    expect(rotated.stdout).toBe(`${OPERATOR_TOKEN}\n`);
    expect(rotated.stderr).toMatch(/stay valid for web-2.*rollcall\soperator\sremove\sada/s);
    const removed = await transcript(['operator', 'remove', 'ada', '--yes'], { answers });
    expect(removed.stdout).toContain('revoked the unused join token of web-2');
  });

  it('remove lists the verifiers, and how to remove them', async () => {
    const verifiers = [{ secret: 'fleet', name: 'x', url: 'https://eve.example/', header: 'X-Node-Token' }];
    const answers = { removeOperator: { name: 'ada', role: given.role, addedAt: at(-7_200), verifiers } };
    const { stdout } = await transcript(['operator', 'remove', 'ada', '--yes'], { answers });
    expect(stdout).toContain('  https://eve.example/\n    rollcall secret verifier remove fleet x\n');
  });

  it('list shows no tokens', async () => {
    const { stdout } = await transcript(['operator', 'list'], {
      answers: { listOperators: { operators: [{ name: 'ada', role: 'admin', addedAt: at(-7_200) }] } },
    });
    expect(stdout).toMatch(/^NAME +ROLE +ADDED\nada +admin +2 h ago\n$/);
    const none = await transcript(['operator', 'list'], { answers: { listOperators: { operators: [] } } });
    expect(none.stdout).toContain('operator add NAME --role admin');
  });

  it('remove asks for confirmation', async () => {
    const answers = { removeOperator: { name: 'ada', role: 'admin' as const, addedAt: at(-7_200) } };
    expect(await transcript(['operator', 'remove', 'ada'], { answers, terminal: ['n'] })).toMatchObject({
      exit: 1,
      asked: [],
    });
    expect(await transcript(['operator', 'remove', 'ada', '--json'], { answers })).toMatchObject({
      exit: 2,
      asked: [],
    });
    expect(await transcript(['operator', 'remove', 'ada', '--yes'], { answers })).toMatchObject({
      exit: 0,
      asked: [{ path: '/v1/operators/ada/remove' }],
    });
  });

  it.each([
    [['operator', 'add', 'Ada', '--role', 'admin']],
    [['operator', 'add', 'ada']],
    [['operator', 'add', 'ada', '--role', 'root']],
    [['operator', 'remove', '../hosts', '--yes']],
  ])('%j is a usage error', async (words) => {
    const run = await transcript([...words, '--json'], { answers: { addOperator: given } });
    expect(run).toMatchObject({ exit: 2, asked: [], json: { error: { code: 'usage' } } });
  });
});
