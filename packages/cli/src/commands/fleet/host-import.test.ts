import { describe, expect, it } from 'vitest';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const files = { '/f.csv': { text: 'host,address\nagent-1,\n\nagent-2,10.0.0.2:7444\n' } };
const importHosts: Answers['importHosts'] = (asked) => {
  const { hosts, dryRun } = asked.body as { hosts: { host: string }[]; dryRun: boolean };
  const rows = hosts.map(({ host }) => ({ host, outcome: dryRun ? ('would_add' as const) : ('added' as const) }));
  return { rows, added: dryRun ? 0 : rows.length, refused: 0 };
};
const words = ['host', 'import', '/f.csv'];

describe('rollcall host import', () => {
  it('sends the hosts in the file, and reports the outcome of each line', async () => {
    const run = await transcript(words, { answers: { importHosts }, files });
    expect(run.asked[0]?.body).toEqual({
      dryRun: false,
      hosts: [{ host: 'agent-1' }, { host: 'agent-2', address: '10.0.0.2:7444' }],
    });
    expect(run.exit).toBe(0);
    expect(run.stdout).toMatch(/line 2 +agent-1 +added\nline 4 +agent-2 +added\n\n2 hosts added\./);
    expect(run.stdout).toContain('host join-token --hosts');
  });

  it('changes nothing with --dry-run, and says so', async () => {
    const run = await transcript([...words, '--dry-run'], { answers: { importHosts }, files });
    expect(run).toMatchObject({ exit: 0, asked: [{ body: { dryRun: true } }] });
    expect(run.stdout).toContain('2 hosts would be added. Nothing was changed.');
  });

  it('marks every host as existing, and prints the next step', async () => {
    const run = await transcript([...words, '--existing'], { answers: { importHosts }, files });
    expect(run.asked[0]?.body).toMatchObject({ hosts: [{ existing: true }, { existing: true }] });
    expect(run.stdout).toContain('pin exposure');
  });

  it('reads JSON from standard input', async () => {
    const run = await transcript(['host', 'import', '-', '--json'], {
      answers: { importHosts },
      stdin: '[{"host":"agent-1"}]',
    });
    expect(run).toMatchObject({ exit: 0, json: { added: 1, rows: [{ place: 'entry 1', outcome: 'added' }] } });
  });

  it('exits 1 when a row is refused, with the reason at its line', async () => {
    const refused = {
      rows: [
        { host: 'agent-1', outcome: 'refused' as const, code: 'host_exists', hint: 'Choose another id.' },
        { host: 'agent-2', outcome: 'would_add' as const },
      ],
      added: 0,
      refused: 1,
    };
    const run = await transcript(words, { answers: { importHosts: refused }, files });
    expect(run.exit).toBe(1);
    expect(run.stdout).toMatch(/line 2 +agent-1 +refused +host_exists\n {4}Choose another id\./);
    expect(run.stdout).toContain('1 row refused, so nothing was added.');
    expect(run.stderr).toContain('import_refused');
    const json = await transcript([...words, '--json'], { answers: { importHosts: refused }, files });
    expect(json).toMatchObject({
      exit: 1,
      json: { error: { code: 'import_refused' }, refused: 1, rows: [{ place: 'line 2', code: 'host_exists' }, {}] },
    });
  });

  it('sends no request for an invalid file, and prints one error per line', async () => {
    const wrong = { '/f.csv': { text: 'host,host\na,b\n' } };
    const run = await transcript(words, { answers: { importHosts }, files: wrong });
    expect(run).toMatchObject({ exit: 2, asked: [], stdout: '' });
    expect(run.stderr).toMatch(/host_file_invalid: .*\n {2}problems +line 1: duplicate column/);
  });

  it.each([
    ['ENOENT', 'no such file'],
    ['EISDIR', 'it is a directory'],
    ['EFBIG', 'more than 4194304 bytes'],
  ])('says why it cannot be read: %s', async (error, reason) => {
    const run = await transcript(words, { answers: { importHosts }, files: { '/f.csv': { error } } });
    expect(run).toMatchObject({ exit: 2, asked: [] });
    expect(run.stderr.replace(/\n +/g, ' ')).toContain(reason);
  });
});
