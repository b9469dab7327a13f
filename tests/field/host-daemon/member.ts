/** A daemon that supervises guests on three hosts, and its control plane. The operator has no recipe, and may restart nothing. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { readCommands } from '../harness/recipe.ts';
import { rollBack, rotateOnSchedules, untilDone, untilStopped } from '../harness/rotations.ts';
import { joinHub, type Site } from '../harness/site.ts';
import type { Answers } from '../harness/terminal.ts';
import { Operator } from '../unaided/operator.ts';
import { deploy, type Fleet, JOB_LOG, TOKEN_FILE, UNIT } from './deploy.ts';

const RECIPE = 'A host daemon with two tokens';
const SECRET = 'node-token';
const BLOCKED_MS = 12_000;

/** What the daemon's manual would say. */
const ANSWERS: Answers = [
  [/fleetd\.service.*Choose \[1\]: $/, 'fleetd'],
  [/Request: $/, "curl -H 'X-Node-Token: TOKEN' /guests"],
  [/Secondary: $/, `${TOKEN_FILE}.secondary`],
  [/Counter: $/, 'node_token_hits_total{kind="secondary"}'],
];

export const hostDaemon: Member = {
  recipe: RECIPE,
  // The unit's ExecReload needs the `kill` of procps.
  packages: ['cron', 'openssl', 'procps'],
  hosts: ['kvm-1', 'kvm-2', 'kvm-3', 'billing'],
  startsHub: true,
  async run(site, isShort) {
    const fleet: Fleet = { hypervisors: site.hosts.slice(0, -1), billing: site.hosts.at(-1) as Host };
    const servers = [site.control, ...fleet.hypervisors];
    const first = await deploy(site, fleet);
    const processes = await listProcesses(servers);
    await joinHub(site.control, fleet.hypervisors);
    const operator = new Operator(site, ANSWERS);
    const scan = await connect(site, operator);
    await rotateWithForgottenJob(site, operator, fleet, scan);
    const ended = [first];
    if (!isShort) {
      await rotateOnSchedules(site, [SECRET], 2);
      await rollBack(site, SECRET);
      ended.push(site.control.read(TOKEN_FILE).trim());
      await respondToLeak(site, operator);
    }
    await judgeCalls(site, fleet);
    await evaluateProcesses(site, servers, processes);
    for (const [at, token] of ended.entries())
      await judgeToken(site, servers, at === 0 ? 'The first token' : 'The leaked token', token, '401');
    await judgeToken(site, servers, 'The last token', site.control.read(TOKEN_FILE).trim(), '200');
  },
};

/** Imports the token and connects each server. Resolves to the output of the last scan. */
async function connect(site: Site, operator: Operator): Promise<string> {
  const imported = await operator.type([site.control], `rollcall secret import ${SECRET} --file ${TOKEN_FILE}`);
  const [scan = ''] = await operator.follow(imported, 'secret scan');
  const [connected = ''] = await operator.follow(scan, 'service connect');
  const [recipe = ''] = readCommands(RECIPE, 0);
  const isMet = connected.includes(recipe);
  site.report({ measure: 'The command for other hosts', result: isMet ? 'as in the recipe' : 'differs', isMet });
  return (await operator.follow(imported, 'secret scan'))[0] ?? '';
}

async function rotateWithForgottenJob(site: Site, operator: Operator, { billing }: Fleet, scan: string): Promise<void> {
  await site.eventually(billing, `grep 200 ${JOB_LOG}`);
  await operator.follow(scan, 'rotation start');
  await untilStopped(site, SECRET, 'old_version_counted');
  const status = await operator.type([site.control], `rollcall rotation status ${SECRET}`);
  // Three quiet windows, so that the job is what blocks the rotation, and not the last call of a host.
  await sleep(BLOCKED_MS);
  await untilStopped(site, SECRET, 'old_version_counted');
  const named = status.match(/(?<=fleetd-check on )\S+/g)?.join(' ') ?? 'nothing';
  site.report({ measure: 'The server that the job blocks', result: named, bound: 'kvm-2', isMet: named === 'kvm-2' });

  // The job's host has no agent yet.
  billing.write(
    '/root/join-token',
    await site.control.run('rollcall host add billing --token-out token >&2; cat token'),
  );
  await billing.run('rollcall agent join < join-token');
  await site.eventually(billing, `rollcall agent status | grep ${SECRET}`);
  await operator.follow(await operator.type([site.control], `rollcall secret scan ${SECRET}`), 'service connect');
  await operator.finish(SECRET);
}

async function respondToLeak(site: Site, operator: Operator): Promise<void> {
  await operator.type([site.control], `rollcall rotation start ${SECRET} --reason leak --deadline 1h --auto all`);
  await untilDone(site, SECRET, 4);
}

/** Resolves to the process ids of each daemon and its guests. */
function listProcesses(servers: readonly Host[]): Promise<string[]> {
  const script = `main=$(systemctl show --value -p MainPID ${UNIT}); echo $main $(pgrep -P $main)`;
  return Promise.all(servers.map((host) => host.run(script)));
}

async function evaluateProcesses(site: Site, servers: readonly Host[], before: readonly string[]): Promise<void> {
  const after = await listProcesses(servers);
  const all = before.flatMap((ids, at) => ids.split(' ').map((id) => after[at]?.split(' ').includes(id)));
  const kept = all.filter(Boolean).length;
  site.report({
    measure: 'Daemons and guests that kept their process id',
    result: `${kept} of ${all.length}`,
    bound: '10',
    isMet: kept === 10,
  });
}

async function judgeCalls(site: Site, { hypervisors, billing }: Fleet): Promise<void> {
  const count = async (hosts: readonly Host[]): Promise<{ failed: number; sent: number }> => {
    const pages = await Promise.all(hosts.map((host) => host.run('curl -ksS https://localhost:7070/metrics')));
    const sum = (name: string): number =>
      pages.reduce((total, page) => total + Number(new RegExp(`^${name} (\\d+)`, 'm').exec(page)?.[1]), 0);
    return { failed: sum('calls_failed_total'), sent: sum('calls_sent_total') };
  };
  const polls = billing.read(JOB_LOG).trim().split('\n');
  const counts = {
    'Failed calls of the control plane': await count([site.control]),
    'Failed calls of the daemons': await count(hypervisors),
    'Failed calls of the cron job': { failed: polls.filter((status) => status !== '200').length, sent: polls.length },
  };
  for (const [measure, requests] of Object.entries(counts)) {
    const { failed, sent } = requests;
    site.report({ measure, result: `${failed} of ${sent}`, bound: '0', isMet: failed === 0 && sent > 0, requests });
  }
}

async function judgeToken(site: Site, servers: readonly Host[], measure: string, token: string, status: string) {
  const script = `curl -ksS -o /dev/null -w '%{http_code}' -H 'X-Node-Token: ${token}' https://localhost:7070/guests`;
  const answers = await Promise.all(servers.map((host) => host.run(script)));
  site.report({ measure, result: answers.join(' '), bound: status, isMet: answers.every((one) => one === status) });
}
