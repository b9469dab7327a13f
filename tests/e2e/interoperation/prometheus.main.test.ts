/** Uses promtool to check a running hub's metrics and the alerts in deploy/prometheus. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { agentMetricTable } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { root } from '../harness/child.ts';
import { findPromtool } from '../harness/debian-tools.ts';
import { exchange } from '../harness/exchange.ts';
import { freePort } from '../harness/fleet.ts';
import { joinRawHost } from '../harness/raw-host.ts';
import { createRecorder } from '../harness/recorder.ts';
import { runTool, type ToolRan } from '../harness/tool.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { type AlertCase, alertCases, healthy, type SeriesByName } from './alert-cases.ts';

const { program = '', missing = '' } = await findPromtool();
if (program === '') console.warn(`promtool is unavailable, skipping its tests: ${missing}`);

const rulesFile = join(root, 'deploy', 'prometheus', 'rollcall.rules.yaml');
const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
afterAll(() => rmSync(dir, { recursive: true }));
const webhook = { url: `http://127.0.0.1:${await freePort()}/`, secret: randomBytes(32).toString('base64') };
const webhookFlags = Object.entries(webhook).flatMap(([name, text]) => {
  writeFileSync(join(dir, name), text, { mode: 0o600 });
  return [`--webhook-${name}-file`, join(dir, name)];
});
const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', ...webhookFlags] });

// Skipped if promtool is neither installed nor available from Debian.
describe.skipIf(program === '')('a scrape, as Prometheus reads it', () => {
  beforeAll(async () => {
    const host = await joinRawHost(fleet(), 'web-1');
    await host.heartbeat();
    await host.heartbeat({ bearer: 'rcb_x' });
    await host.heartbeat({ body: { refused: [{ secret: 'master', reason: 'disk_full' }] } });
    expect((await fleet().rollcall('secret', 'create', 'shared-token', '--used-by', 'caller:deploy')).code).toBe(0);
    for (const verb of ['add', 'token']) expect((await fleet().rollcall('pool', verb, 'web')).code).toBe(0);
    expect((await fleet().rollcall('rotation', 'start', 'master')).code).toBe(0);
    // Some series exist only with a policy, or after a use of an old version.
    const token = randomBytes(32).toString('hex');
    await fleet().ask('POST', '/v1/secrets', {
      name: 'api',
      value: Buffer.from(token).toString('base64url'),
      usedBy: ['web-1'],
    });
    expect((await fleet().rollcall('secret', 'policy', 'api', '--every', '30d')).code).toBe(0);
    await fleet().ask('POST', '/v1/rotations', { secret: 'api' });
    const call = { method: 'GET', path: '/v1/whoami', headers: [['X-Node-Token', token]] } as const;
    expect((await exchange({ port: fleet().port }, call, createRecorder())).status).toBe(200);
  });

  it('passes the linter, which rejects malformed metrics', async () => {
    const text = await fleet().metrics();
    expect(text).toContain('rollcall_rotation_phase{secret="master",phase="');
    expect(text.match(/^rollcall_\w+/gm)?.length).toBeGreaterThan(100);
    const checked = await promtool(['check', 'metrics'], text);
    expect([checked.code, checked.stdout.toString(), checked.stderr]).toEqual([0, '', '']);
    for (const bad of [
      '# TYPE rollcall_x counter\nrollcall_x 1\n',
      '# HELP rollcall_y_milliseconds Time\n# TYPE rollcall_y_milliseconds gauge\nrollcall_y_milliseconds 1\n',
      'rollcall_hosts{status="active"} one\n',
    ]) {
      expect((await promtool(['check', 'metrics'], `${text}\n${bad}`)).code).not.toBe(0);
    }
  });
});

// Skipped if promtool is neither installed nor available from Debian.
describe.skipIf(program === '')('the alerts', () => {
  it('are valid rules, each with a test case', async () => {
    const checked = await promtool(['check', 'rules', '--lint=all', '--lint-fatal', rulesFile]);
    expect([checked.code, checked.stderr]).toEqual([0, '']);
    const rules = readFileSync(rulesFile, 'utf8');
    const names = [...rules.matchAll(/- alert: (\w+)/g)].map(([, name = '']) => name);
    expect(checked.stdout.toString()).toContain(`${names.length} rules found`);
    expect(alertCases.map(({ alert }) => alert)).toEqual(expect.arrayContaining(names));
  });

  it.each(alertCases)('$alert fires once when $fires.when, but not when $silent.when', async (one) => {
    const tested = await testRules(one);
    expect([tested.code, tested.code === 0 ? '' : `${tested.stdout}${tested.stderr}`]).toEqual([0, '']);
  });

  it('use only metrics and labels that the hub or an agent exports', async () => {
    const ofAgent = Object.keys(agentMetricTable).map((name) => `${name} 0`);
    const text = [await fleet().metrics(), ...ofAgent].join('\n');
    const asked = new Set(
      [...readFileSync(rulesFile, 'utf8').matchAll(/\b(rollcall_[a-z_]+)(?:\{([^}]*)\})?/g)].map(([whole]) => whole),
    );
    expect(asked.size).toBeGreaterThan(10);
    for (const selector of asked) {
      const [name = '', labels = ''] = selector.replace('}', '').split('{');
      // `a=~"x|y"` needs both `a="x"` and `a="y"`. So does a negation, because a misspelled value excludes nothing.
      const words = [...labels.matchAll(/(\w+)[=!~]+"([^"]*)"/g)].flatMap(([, label, values = '']) =>
        values.split('|').map((value) => `${label}="${value}"`),
      );
      const lines = text.split('\n').filter((line) => new RegExp(`^${name}[ {]`).test(line));
      expect(lines, selector).not.toEqual([]);
      for (const word of words) expect(lines.join('\n'), selector).toContain(word);
    }
  });
});

function promtool(args: readonly string[], input = ''): Promise<ToolRan> {
  return runTool(program, args, { input });
}

/** Asserts the complete set of firing alerts. The file is JSON, which is valid YAML. */
async function testRules({ alert, labels, at, every = '1m', annotations, fires, silent }: AlertCase): Promise<ToolRan> {
  const expected = Object.entries({ alertname: alert, alertstate: 'firing', job: 'rollcall', ...labels })
    .filter(([, value]) => value !== '')
    .map(([label, value]) => `${label}="${value}"`);
  const test = (changes: SeriesByName, expr: string, samples: readonly object[]) => ({
    interval: '1m',
    input_series: [...new Map([...scraped(healthy), ...scraped(changes)])].map(([series, values]) => ({
      series,
      values,
    })),
    promql_expr_test: [{ expr, eval_time: at, exp_samples: samples }],
  });
  const texts = {
    exp_labels: { job: 'rollcall', ...labels },
    exp_annotations: { ...annotations, runbook: `docs/runbooks/${alert}.md` },
  };
  const tests = [
    {
      ...test(fires.series, 'ALERTS{alertstate="firing"}', [{ labels: `ALERTS{${expected.join(',')}}`, value: 1 }]),
      ...(annotations && { alert_rule_test: [{ alertname: alert, eval_time: at, exp_alerts: [texts] }] }),
    },
    // The range also finds an alert that fired earlier and has resolved.
    test(silent.series, `last_over_time(ALERTS{alertstate="firing"}[${at}])`, []),
  ];
  const file = fleet().write(
    'rules.test.json',
    JSON.stringify({ rule_files: [rulesFile], evaluation_interval: every, tests }),
  );
  return promtool(['test', 'rules', file]);
}

/** Adds the target labels that Prometheus would add. */
function scraped(series: SeriesByName): readonly (readonly [series: string, values: string])[] {
  return Object.entries(series).flatMap(([selector, values]) => {
    const [name, ...labels] = selector.split(/[{,}]/).filter((part) => part !== '');
    const has = (label: string) => labels.some((one) => one.startsWith(`${label}=`));
    return ['a', 'b'].map((replica) => {
      const all = [
        ...labels,
        ...(has('job') ? [] : ['job="rollcall"']),
        ...(has('instance') ? [] : [`instance="${replica}"`]),
      ];
      return [`${name}{${all.sort().join(',')}}`, values] as const;
    });
  });
}
