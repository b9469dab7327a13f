import { errorTable } from '@rollcall/core/errors';
import type { RouteName } from '@rollcall/protocol';
import type { Command } from 'commander';
import { describe, expect, it } from 'vitest';
import * as given from './fixtures/answers.fixture.ts';
import type { Answers } from './fixtures/fake-operator.fixture.ts';
import { at, transcript } from './fixtures/transcript.fixture.ts';
import { createProgram } from './program.ts';

const change = { host: given.LONG_ID, status: 'evicted' as const, incarnation: 3, heldSecrets: ['master', 'ci-token'] };
const pinChange = {
  host: given.LONG_ID,
  effect: 'when_published',
  incarnation: 3,
  pin: { fingerprint: given.PINNED, trustSource: 'operator' as const },
};

const owners = { owners: [{ kind: 'image' as const, place: 'packer/web.pkr.hcl', hosts: ['web-*'] }] };
const verifiers = { verifiers: [{ name: 'billing', url: 'https://billing.example/nodes', header: 'X-Node-Token' }] };
const answers: Answers = {
  hubStatus: given.hubStatus,
  readiness: given.notReady,
  listHosts: { hosts: given.hosts },
  addHost: { host: given.LONG_ID, incarnation: 1, token: given.TOKEN, expiresAt: at(3_600) },
  showHost: given.shownHost,
  importHosts: {
    rows: [
      { host: 'agent-1', outcome: 'would_add' },
      { host: given.LONG_ID, outcome: 'would_add' },
    ],
    added: 0,
    refused: 0,
  },
  suspendHost: { ...change, status: 'suspended' },
  resumeHost: { ...change, status: 'active' },
  unbanHost: change,
  setCeilings: { host: 'agent-7', ceilings: { slots: 8 } },
  rejoinHost: { host: given.LONG_ID, incarnation: 2, token: given.TOKEN, expiresAt: at(3_600) },
  issueHostToken: { host: given.LONG_ID, incarnation: 1, id: '00d1e2f3', token: given.HOST_TOKEN },
  revokeHostToken: { id: '00d1e2f3', issuedAt: at(-60), seenAt: null },
  evictHost: change,
  removeHost: { ...change, status: 'removed' },
  listAuthMethods: given.listedAuthMethods,
  decideAuthMethod: { authMethod: 'shared-token', accepted: false, decidedFor: 'fleet', reason: 'done', since: at(-5) },
  clearAuthMethod: { authMethod: 'shared-token', accepted: true, decidedFor: 'default', reason: 'Open.', since: null },
  listPins: { pending: [given.pending, given.pendingBad], unreadable: ['agent-9'] },
  showPin: {
    host: given.LONG_ID,
    pin: { fingerprint: given.PINNED, trustSource: 'first-use', since: at(-9_000), lastSeenAt: at(-600) },
    approved: given.NEW,
    pending: [given.pending],
    unreadable: [],
  },
  approvePin: pinChange,
  confirmPin: pinChange,
  rejectPin: pinChange,
  exposure: given.exposure,
  acceptFirstUse: given.accepted,
  listSecrets: { secrets: [given.secret] },
  listSummaries: { summaries: [] },
  showSecret: given.secret,
  changeParticipants: given.secret,
  listOwners: owners,
  changeOwners: owners,
  listVerifiers: verifiers,
  changeVerifiers: verifiers,
  rollBackRotation: given.switching,
  createSecret: given.secret,
  setIssuer: given.secret,
  listRotations: { rotations: [given.leaked.rotation, given.done.rotation] },
  startRotation: given.leaked,
  showRotation: given.leaked,
  advanceRotation: given.unblocked,
  retireRotation: given.done,
  pauseRotation: given.leaked,
  resumeRotation: given.switching,
  excludeRotation: given.leaked,
  setDeadline: given.leaked,
  listOperators: { operators: [{ name: 'ada', role: 'admin', addedAt: at(-9_000) }] },
  addOperator: { name: 'ada', role: 'admin', token: given.OPERATOR_TOKEN },
  removeOperator: { name: 'ada', role: 'admin', addedAt: at(-9_000) },
  rotateOperatorToken: { name: 'ada', role: 'admin', token: given.OPERATOR_TOKEN },
  listAudit: { records: given.auditRecords(1, 3) },
};

/** Each command that calls the hub, with its route and exit code. */
const runs: readonly [string, RouteName, number][] = [
  ['hub status', 'hubStatus', 0],
  ['hub readiness', 'readiness', 3],
  ['host add agent-7 --address 10.0.0.7:7444 --ttl 2h', 'addHost', 0],
  ['host list', 'listHosts', 0],
  ['host show agent-7', 'showHost', 0],
  ['host rejoin agent-7', 'rejoinHost', 0],
  ['host token agent-7', 'issueHostToken', 0],
  ['host drop-token agent-7 00d1e2f3 --yes', 'revokeHostToken', 0],
  ['host evict agent-7 --yes', 'evictHost', 0],
  ['host remove agent-7 --yes', 'removeHost', 0],
  ['host import /fleet.csv --existing', 'importHosts', 0],
  ['host suspend agent-7', 'suspendHost', 0],
  ['host resume agent-7', 'resumeHost', 0],
  ['host ceiling agent-7 slots=8', 'setCeilings', 0],
  ['host unban agent-7', 'unbanHost', 0],
  ['auth-method list', 'listAuthMethods', 0],
  ['auth-method allow shared-token --reason yes', 'decideAuthMethod', 0],
  ['auth-method deny shared-token --reason no --exclude agent-9', 'decideAuthMethod', 0],
  ['auth-method reset shared-token --host agent-7 --reason gone', 'clearAuthMethod', 0],
  ['pin list', 'listPins', 0],
  ['pin show agent-7', 'showPin', 0],
  ['pin exposure', 'exposure', 0],
  ['pin accept-first-use on --until 24h --exposed 2', 'acceptFirstUse', 0],
  [`pin approve agent-7 --fingerprint ${given.NEW} --yes`, 'approvePin', 0],
  [`pin confirm agent-7 --fingerprint ${given.NEW}`, 'confirmPin', 0],
  [`pin reject agent-7 --fingerprint ${given.NEW}`, 'rejectPin', 0],
  ['secret create master', 'createSecret', 0],
  ['secret import master --file -', 'createSecret', 0],
  ['secret list', 'listSecrets', 0],
  ['secret show master', 'showSecret', 0],
  ['secret versions master', 'showSecret', 0],
  ['secret assign shared-token agent-7 caller:cron', 'changeParticipants', 0],
  ['secret unassign shared-token agent-7', 'changeParticipants', 0],
  ['secret owner shared-token', 'listOwners', 0],
  ['secret owner shared-token packer/web.pkr.hcl --kind image --hosts web-*', 'changeOwners', 0],
  ['secret owner shared-token packer/web.pkr.hcl --remove', 'changeOwners', 0],
  ['secret issuer app-db db-1', 'setIssuer', 0],
  ['secret verifier list shared-token', 'listVerifiers', 0],
  ['secret verifier add shared-token billing --url https://billing.example/nodes', 'changeVerifiers', 0],
  ['secret verifier remove shared-token billing', 'changeVerifiers', 0],
  ['rotation rollback shared-token --reason no --yes', 'rollBackRotation', 0],
  ['rotation start master --reason leak --deadline 2h --exclude agent-9', 'startRotation', 0],
  ['rotation list', 'listRotations', 0],
  ['rotation status master', 'showRotation', 0],
  ['rotation watch master --until switch', 'showRotation', 0],
  ['rotation advance master', 'advanceRotation', 0],
  ['rotation retire --yes', 'retireRotation', 0],
  ['rotation pause master --reason freeze', 'pauseRotation', 0],
  ['rotation resume master', 'resumeRotation', 0],
  ['rotation exclude master agent-9 --reason gone', 'excludeRotation', 0],
  ['rotation set-deadline master --until 10m --exclude agent-9 --yes', 'setDeadline', 0],
  ['operator add ada --role admin', 'addOperator', 0],
  ['operator list', 'listOperators', 0],
  ['operator remove ada --yes', 'removeOperator', 0],
  ['operator rotate-token ada', 'rotateOperatorToken', 0],
  ['audit list', 'listAudit', 0],
  ['audit list --action pin --since 24h --outcome refused', 'listAudit', 0],
];

const stdin = 'm'.repeat(48);
const files = { '/fleet.csv': { text: `host,address\nagent-1,10.0.0.1:7444\n${given.LONG_ID},\n` } };

const unusedAgentCalls = {
  examineAgent: () => Promise.reject(new Error('unexpected call')),
  reloadAgent: () => Promise.reject(new Error('unexpected call')),
  probeAgent: () => Promise.reject(new Error('unexpected call')),
  prepareJoin: () => expect.unreachable(),
  resetHostKey: () => Promise.reject(new Error('unexpected call')),
};

/** Commands whose JSON output is only part of the response. */
const parts: Readonly<Record<string, unknown>> = {
  'secret show master': given.secret,
  'secret versions master': { versions: given.secret.versions },
};

describe.each(runs)('rollcall %s', (line, route, exit) => {
  const words = line.split(' ');

  it('calls its route and identifies the user', async () => {
    const { hubStatus: _, ...others } = answers;
    const run = await transcript(words, { answers: route === 'hubStatus' ? answers : others, stdin, files });
    const further = line === 'secret list' ? [{ route: 'listSummaries' }] : [];
    expect(run).toMatchObject({ exit, asked: [{ route }, ...further] });
    expect(run.asked[0]?.headers).toMatchObject({ 'x-rollcall-actor': 'ada' });
  });

  it('fits 80 columns, in plain text', async () => {
    const { stdout, stderr } = await transcript(words, { answers, stdin, files });
    const lines = `${stdout}${stderr}`
      .split('\n')
      .filter((each) => each !== given.TOKEN && each !== given.OPERATOR_TOKEN);
    expect(lines.filter((each) => [...each].length > 80)).toEqual([]);
    expect(stdout).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f]/);
    expect(stdout.trim()).not.toBe('');
  });

  it('fits 80 columns on a color terminal', async () => {
    const { stdout } = await transcript(words, { answers, stdin, files, terminal: [] });
    const shown = stdout
      .replace(/\u001b\[\d+m/g, '')
      .split('\n')
      .filter((each) => each !== given.TOKEN && each !== given.OPERATOR_TOKEN);
    expect(shown.filter((each) => [...each].length > 80)).toEqual([]);
  });

  it('prints the full response with --json', async () => {
    const run = await transcript([...words, '--json'], { answers, stdin, files });
    expect(run).toMatchObject({ exit, json: parts[line] ?? answers[route] });
    const first = await transcript(['--json', ...words], { answers, stdin, files });
    expect(first.stdout).toBe(run.stdout);
  });

  it('prints no progress with --quiet', async () => {
    const { stderr } = await transcript([...words, '--quiet'], { answers, stdin, files });
    expect(stderr).toBe('');
  });

  it('reports the hub’s error', async () => {
    const refusal = {
      status: 503,
      code: 'unavailable',
      title: 'The hub cannot answer.',
      hint: 'Wait for the database.',
      details: { store: 'pins' },
    };
    const refused = { [route]: { refusal } } as Answers;
    const run = await transcript(words, { answers: refused, stdin, files });
    expect(run).toMatchObject({ exit: 1, stdout: '' });
    expect(run.stderr).toContain(
      'unavailable: The hub cannot answer.\n  store  pins\n  hint   Wait for the database.\n',
    );
    const json = await transcript([...words, '--json'], { answers: refused, stdin, files });
    expect(json).toMatchObject({
      exit: 1,
      json: {
        error: {
          code: 'unavailable',
          message: 'The hub cannot answer.',
          hint: 'Wait for the database.',
          details: { store: 'pins' },
        },
      },
    });
  });
});

describe('help', async () => {
  const program = await createProgram(
    { ...({} as Parameters<typeof createProgram>[0]), version: '0.1.0' },
    async () => undefined,
  );
  const paths = pathsOf(program).map((path) => path.slice(1));

  it('covers every command', () => {
    expect(paths.map((path) => path.join(' '))).toEqual(
      expect.arrayContaining([...new Set(runs.map(([line]) => line.split(' ').slice(0, 2).join(' ')))]),
    );
    expect(paths.map((path) => path.join(' '))).toEqual(
      expect.arrayContaining(['hub init', 'hub start', 'agent start', 'agent status']),
    );
  });

  it.each(paths.filter((path) => path.length > 0))(
    'for %s %s fits 80 columns, with an example for each verb',
    async (...path) => {
      const words = path.filter((word) => word !== undefined);
      const { exit, stdout, stderr } = await transcript([...words, '--help']);
      expect({ exit, stderr }).toEqual({ exit: 0, stderr: '' });
      expect(stdout.split('\n').filter((each) => [...each].length > 80)).toEqual([]);
      expect(stdout).toContain('--json');
      if (words.length === 2) expect(stdout).toMatch(/\nExamples?:\n {2}rollcall /);
      expect((await transcript(['help', ...words])).stdout).toBe(stdout);
    },
  );

  it('says what the exit codes mean', async () => {
    expect((await transcript(['--help'])).stdout).toContain('0 done, 1 failed, 2 usage or configuration, 3 blocked');
  });

  it('shows only the agent’s own --hub option for agent start', async () => {
    expect((await transcript(['agent', 'start', '--help'])).stdout.match(/--hub </g)).toHaveLength(1);
  });

  it('prints the version', async () => {
    expect(await transcript(['--version'])).toMatchObject({ exit: 0, stdout: '0.1.0\n' });
  });
});

describe('an invalid command line', () => {
  it.each([
    ['', 'missing command', 'rollcall --help'],
    ['host', 'missing command', 'rollcall host --help'],
    ['hots list', "unknown command 'hots' (Did you mean host?)", 'rollcall --help'],
    ['host lst', "unknown command 'lst' (Did you mean list?)", 'rollcall host --help'],
    ['host list --jsno', "unknown option '--jsno' (Did you mean --json?)", 'rollcall host list --help'],
    ['start', "unknown command 'start'", 'Did you mean `rollcall hub start` or `rollcall agent start`'],
    ['help hots', "unknown command 'hots'", 'See `rollcall --help`'],
    ['help host lst', "unknown command 'lst'", 'See `rollcall host --help`'],
    ['list', "unknown command 'list'", 'See `rollcall --help`'],
    ['host show', "missing required argument 'host'", 'rollcall host show --help'],
    ['host show a b', "too many arguments for 'show'", 'rollcall host show --help'],
    ['pin approve a', "required option '--fingerprint <full>' not specified", 'rollcall pin approve --help'],
    ['rotation watch --until latest', "argument 'latest' is invalid", 'rollcall rotation watch --help'],
    ['hub status --hub unix:/x --dir /y', '--dir and --hub cannot be combined', 'Remove one of them'],
    ['audit list --last 0', '--last must be an integer of at least 1', 'See --help'],
    ['audit list --last 5 --limit 5', 'cannot be combined', 'See --help'],
    ['rotation start master --deadline 2h', '--deadline requires --reason leak', 'add --reason leak'],
    ['pin accept-first-use on', '"on" requires --until TIME and --exposed N', 'pin exposure'],
    ['pin accept-first-use off --exposed 2', 'apply only to "on"', 'accept-first-use off'],
    ['pin accept-first-use perhaps', 'must be "on" or "off"', '--until 24h --exposed N'],
    ['pin accept-first-use on --until 1h --exposed many', 'must be an integer', 'pin exposure'],
    ['host add a --existing --ttl 1h', '--existing creates no token', 'Remove --ttl'],
    [
      'secret create master --used-by all',
      '--used-by applies only to shared tokens',
      'The master key needs no assignment',
    ],
    ['rotation start api --batch 0', '--batch must be an integer of at least 1', 'See --help'],
    ['rotation start master --auto', '--auto and --batch apply only to shared tokens', 'automatically'],
    ['rotation start master --batch 2', '--auto and --batch apply only to shared tokens', 'automatically'],
    [
      'secret assign master agent-7',
      'assign and unassign apply only to shared tokens',
      'The master key needs no assignment',
    ],
    [
      'secret unassign master agent-7',
      'assign and unassign apply only to shared tokens',
      'The master key needs no assignment',
    ],
  ])('rollcall %s', async (line, reason, hint) => {
    const words = line.split(' ').filter((word) => word !== '');
    const agent = {
      '@rollcall/agent': async () => ({
        runAgentProcess: async () => undefined,
        readAgentStatus: async () => given.agentStatus,
        ...unusedAgentCalls,
      }),
    };
    const options = { answers, parts: agent };
    const run = await transcript(words, options);
    expect(run).toMatchObject({ exit: 2, stdout: '', asked: [] });
    expect(run.stderr.replace(/\n +/g, ' ')).toContain(reason);
    expect(run.stderr.replace(/\n +/g, ' ')).toContain(hint);
    // A command in backticks is never wrapped, so it may exceed the width.
    const wide = run.stderr.split('\n').filter((each) => [...each].length > 80);
    expect(wide.filter((each) => !/^ *`[^`]+`\S*$/.test(each))).toEqual([]);
    const json = await transcript([...words, '--json'], options);
    expect(json).toMatchObject({ exit: 2, json: { error: { code: 'usage' } }, asked: [] });
  });

  it.each([
    ['host show -x-', 'malformed_host_id'],
    [`host show ${'x'.repeat(129)}`, 'malformed_host_id'],
    ['host show ../hosts', 'malformed_host_id'],
    ['host add agent_', 'malformed_host_id'],
    ['rotation start Master', 'malformed_secret_name'],
    ['rotation start master --exclude ok no//t', 'malformed_participant'],
    ['pin accept-first-use on --until tomorrow --exposed 1', 'malformed_time'],
    ['host add a --ttl 0s', 'malformed_time'],
    ['rotation watch --timeout latest', 'malformed_time'],
    ['host list --hub http://hub:7443', 'hub_address_unsupported'],
  ])('rollcall %s is %s', async (line, code) => {
    const words = line.replace('show -x-', 'show -- -x-').split(' ');
    const run = await transcript(words.includes('--') ? ['--json', ...words] : [...words, '--json'], { answers });
    expect(run).toMatchObject({ exit: 2, json: { error: { code } }, asked: [] });
  });

  it('starts with the mistake, without a preamble', async () => {
    const { stderr } = await transcript(['hots', 'list']);
    expect(stderr).toBe("usage: unknown command 'hots' (Did you mean host?)\n  hint  See `rollcall --help`.\n");
  });

  it('names the option that has an invalid time', async () => {
    const { json } = await transcript(['host', 'add', 'a', '--ttl', 'soon', '--json'], { answers });
    expect(json).toMatchObject({ error: { details: { option: '--ttl' } } });
  });
});

describe('an unexpected error', () => {
  it('is reported as internal, without its message', async () => {
    const run = await transcript(['agent', 'status', '--state', 's', '--json'], {
      parts: {
        '@rollcall/agent': async () => ({
          runAgentProcess: async () => undefined,
          readAgentStatus: () => Promise.reject(new Error('the secret is hunter2')),
          ...unusedAgentCalls,
        }),
      },
    });
    expect(run).toMatchObject({ exit: 1, json: { error: { code: 'internal' } } });
    expect(`${run.stdout}${run.stderr}`).not.toContain('hunter2');
  });

  it('has a valid exit code, like every other error', () => {
    expect(Object.values(errorTable).every((row) => [1, 2, 3].includes(row.exit))).toBe(true);
  });
});

function pathsOf(command: Command): string[][] {
  return [
    [command.name()],
    ...command.commands.flatMap((each) => pathsOf(each).map((path) => [command.name(), ...path])),
  ];
}
