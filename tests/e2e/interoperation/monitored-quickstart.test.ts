/** A real Prometheus scrapes the fleet of `npm start`, with the unchanged rules and the queries of the Grafana dashboard. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { mainFile, root } from '../harness/child.ts';
import { findPrometheus } from '../harness/debian-tools.ts';
import { freePort } from '../harness/fleet.ts';
import { INTERNAL_TERMS } from '../harness/terms.ts';
import { runTool } from '../harness/tool.ts';
import { type WaitOptions, waitUntil } from '../harness/wait-until.ts';

interface Rule {
  readonly name: string;
  readonly health: string;
  readonly state: 'inactive' | 'pending' | 'firing';
  readonly alerts: readonly { readonly annotations: { readonly summary: string } }[];
}

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

interface Panel {
  readonly title: string;
  readonly datasource?: { readonly uid: string };
  readonly targets?: readonly { readonly expr: string }[];
}

const { program = '', missing = '' } = await findPrometheus();
if (program === '') console.warn(`prometheus is unavailable, skipping its tests: ${missing}`);

const rulesFile = join(root, 'deploy/prometheus/rollcall.rules.yaml');
const { panels } = JSON.parse(readFileSync(join(root, 'deploy/grafana/rollcall.json'), 'utf8')) as { panels: Panel[] };

const stops: (() => Promise<unknown>)[] = [];
let output = '';
let demoOutput = '';
let dir: string;
let fleetDir: string;
let prometheus: string;

// Skipped if Prometheus is neither installed nor available from Debian.
describe.skipIf(program === '')('the quick start, as Prometheus sees it', () => {
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rc-prom-'));
    const demo = start(process.execPath, join(root, 'examples/quickstart/main.ts'));
    demo.stdout.on('data', (chunk: Buffer) => (demoOutput += chunk));
    await until('the hub runs', () => output.includes('$ rollcall secret import'));
    fleetDir = join(dir, readdirSync(dir).find((name) => name.startsWith('rollcall-')) ?? '');
    const { metricsAddress } = JSON.parse(await rollcall('hub', 'status', '--json')) as { metricsAddress: string };
    await startPrometheus(metricsAddress);
    await until('the rotation is done', () => output.includes('keeps running'), { withinMs: 280_000 });
  }, 400_000);

  afterAll(async () => {
    for (const stop of stops.reverse()) await stop();
    rmSync(dir, { recursive: true, force: true });
  });

  it('has refused no request, and has printed no internal term', () => {
    const [rotation] = demoOutput.split('This link opens the dashboard');
    expect(rotation).toContain('none of them was refused');
    expect(rotation).not.toMatch(INTERNAL_TERMS);
  });

  it('shows each host switch, runs what the scan prints, and fits on two screens of 40 lines', () => {
    const [rotation = ''] = demoOutput.split('This link opens the dashboard');
    for (const count of [1, 2, 3, 4]) expect(rotation).toContain(`${count} of 4 switched`);
    const printed = rotation.match(/(?<=^ +)rollcall service connect .*/gm) ?? [];
    expect(printed).toHaveLength(2);
    for (const command of printed) expect(rotation).toContain(`$ ${command}\n`);
    expect(rotation).not.toContain('copies_found');
    expect(rotation.trim().split('\n').length).toBeLessThanOrEqual(80);
  });

  it('raises one alert, because the quick start tries the disabled token at the end', async () => {
    expect(await summariesOf('RollcallRefusedCallers')).toEqual([
      'Callers are refused, because they send a disabled version of fleet-token.',
    ]);
    const fired = await query('last_over_time(ALERTS{alertstate="firing"}[1h])');
    expect(fired.map(({ metric }) => metric['alertname'])).toEqual(['RollcallRefusedCallers']);
  });

  it('has no firing or pending alert once that token is destroyed, and evaluates every rule', async () => {
    await rollcall('secret', 'destroy', 'fleet-token', '--version', '1', '--yes');
    await until(
      'all rules are inactive',
      async () => {
        const active = (await readRules()).filter(({ state }) => state !== 'inactive');
        expect(active.map(({ name }) => name)).toEqual([]);
        return true;
      },
      { refusals: ['AssertionError'] },
    );
    const rules = await readRules();
    expect(rules.map(({ health }) => health)).toEqual(
      readFileSync(rulesFile, 'utf8')
        .match(/- alert:/g)
        ?.fill('ok'),
    );
    await expect.poll(() => valuesOf('Fleet'), { timeout: 30_000 }).toEqual([0]);
    expect(await valuesOf('Hosts online')).toEqual([4]);
    expect(await valuesOf('Firing alerts')).toEqual([]);
    expect(await valuesOf('Running rotations')).toEqual([]);
  });

  it('gives the background jobs the label that the rules group by', async () => {
    expect(await query('rollcall_job_failures_in_a_row{job="rollcall",exported_job="rotation"}')).toHaveLength(1);
  });

  it('pages when a copy of a host starts', async () => {
    const copy = join(dir, 'copy');
    // The running agent may rename a temporary file during the copy.
    const filter = (path: string) => !path.endsWith('.tmp') && !statSync(path).isSocket();
    await cp(join(fleetDir, 'web-1/state'), copy, { recursive: true, filter });
    start(process.execPath, mainFile, 'agent', 'start', '--state', copy);
    expect(await summariesOf('RollcallClone')).toEqual(['Two machines use the identity of one host.']);
    await expect.poll(() => valuesOf('Fleet'), { timeout: 30_000 }).toEqual([2]);
  });

  it('answers every query of the dashboard while an alert fires and a rotation runs', async () => {
    await rollcall('secret', 'policy', 'fleet-token', '--every', '30d');
    await rollcall('rotation', 'start', 'fleet-token');
    await until('the rotation is scraped', async () => (await valuesOf('Running rotations')).length > 0);
    await until('it is scraped twice', async () => (await valuesOf('Old versions by service')).length > 0);
    const charts = panels.filter(({ targets }) => targets !== undefined);
    expect(charts.length).toBeGreaterThan(15);
    const time = await untilScraped();
    for (const { title, datasource, targets = [] } of charts) {
      expect(datasource?.uid, title).toMatch(/^\$\{datasource\}$/);
      for (const { expr } of targets)
        expect((await evaluate(expr, time)).filter(Number.isFinite), expr).not.toEqual([]);
    }
  });
});

function start(command: string, ...args: readonly string[]): ChildProcessWithoutNullStreams {
  const child = spawn(command, args, {
    env: { PATH: process.env['PATH'], TMPDIR: dir, ROLLCALL_SCAN_PROCESSES: String(process.pid) },
  });
  const closed = once(child, 'close');
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }
  stops.push(() => {
    child.kill();
    return closed;
  });
  return child;
}

async function startPrometheus(target: string): Promise<void> {
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    scrape_configs: [{ job_name: 'rollcall', static_configs: [{ targets: [target] }] }],
    rule_files: [rulesFile],
  };
  const file = join(dir, 'prometheus.yml');
  writeFileSync(file, JSON.stringify(config));
  prometheus = `127.0.0.1:${await freePort()}`;
  start(program, `--config.file=${file}`, `--storage.tsdb.path=${dir}/tsdb`, `--web.listen-address=${prometheus}`);
}

function until<T>(what: string, probe: () => T | false | Promise<T | false>, options?: WaitOptions): Promise<T> {
  return waitUntil(what, probe, { withinMs: 110_000, ...options, everyMs: 250, story: () => output.slice(-3_000) });
}

async function rollcall(...args: readonly string[]): Promise<string> {
  const env = { ROLLCALL_HUB: `unix:${fleetDir}/hub/operator.sock` };
  const { code, stdout, stderr } = await runTool(process.execPath, [mainFile, ...args], { env });
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

async function ask<Data>(path: string): Promise<Data> {
  const response = await fetch(`http://${prometheus}/api/v1/${path}`);
  const { data, error } = (await response.json()) as { data: Data; error?: string };
  expect(error, path).toBeUndefined();
  return data;
}

async function readRules(): Promise<readonly Rule[]> {
  return (await ask<{ groups: { rules: Rule[] }[] }>('rules')).groups.flatMap(({ rules }) => rules);
}

/** Waits until the alert fires. */
async function summariesOf(alert: string): Promise<readonly string[]> {
  await until(
    `${alert} fires`,
    async () => (await query(`ALERTS{alertname="${alert}",alertstate="firing"}`)).length > 0,
  );
  const alerts = (await readRules()).find(({ name }) => name === alert)?.alerts ?? [];
  return alerts.map(({ annotations }) => annotations.summary);
}

/**
 * Waits until the latest scrape has succeeded, and returns its time in seconds. On a busy machine, a scrape can exceed its
 * timeout of one second, and then all of the hub's series are missing until the next one.
 */
function untilScraped(): Promise<number> {
  return until('a scrape succeeds', async () => (await evaluate('timestamp(up) and up == 1'))[0] ?? false);
}

/** Evaluates the expression at that time in seconds, or by default now. */
async function query(expr: string, time?: number): Promise<readonly Series[]> {
  const parameters = new URLSearchParams({ query: expr, ...(time !== undefined && { time: String(time) }) });
  return (await ask<{ result: Series[] }>(`query?${parameters}`)).result;
}

/** Fills in the variables as Grafana does, and returns the values of the result. */
async function evaluate(expr: string, time?: number): Promise<readonly number[]> {
  const series = await query(expr.replaceAll('$job', 'rollcall').replaceAll('$__rate_interval', '1m'), time);
  return series.map(({ value }) => Number(value[1]));
}

/** The result of the panel's first query. */
function valuesOf(title: string): Promise<readonly number[]> {
  return evaluate(panels.find((panel) => panel.title === title)?.targets?.[0]?.expr ?? '');
}
