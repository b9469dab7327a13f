/** Prometheus scrapes node_exporter on two hosts. The exporter knows one bcrypt hash for each user. */

import { randomBytes } from 'node:crypto';
import { connectFronts, removeFronts } from '../harness/connect-front.ts';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { measurePlainRestart, restartingUnit } from '../harness/plain-restart.ts';
import { readCommands, readRecipe } from '../harness/recipe.ts';
import { rotateOnSchedules } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { underTraffic } from '../harness/traffic.ts';
import { rotateUnaided } from '../unaided/operator.ts';

const RECIPE = 'node_exporter';
const UNIT = 'prometheus-node-exporter';
const WEB_CONFIG = '/etc/prometheus/web.yml';
const PASSWORD_FILE = '/etc/rollcall/tokens/prometheus/send';
const OWN_FILE = '/etc/prometheus/node-password';
/** A scrape must end within its interval. Several jobs give each host a scrape a second, without so short a timeout. */
const JOBS = 5;

export const nodeExporter: Member = {
  recipe: RECIPE,
  // The unit's ExecReload needs the `kill` of procps.
  packages: ['prometheus', UNIT, 'apache2-utils', 'procps'],
  hosts: ['node-1', 'node-2'],
  async run(site, isShort) {
    const first = randomBytes(24).toString('hex');
    await deploy(site, first);
    if (!isShort) await restartPlainly(site, first);
    await site.control.run(`rollcall secret import fleet-token --file password; rm password
      ${readRecipe('prometheus', 'sh')}`);
    await startPrometheus(site, PASSWORD_FILE);
    site.say('deployed Prometheus and the exporters');
    await connect(site);
    await rotateOnSchedules(site, ['fleet-token'], isShort ? 1 : 3);
    await untilScraped(site);
    const calls = site.calls().length;
    const last = await site.control.run(`cat ${PASSWORD_FILE}`);
    await judgePassword(site, 'The first password, at the front', first, '401');
    await judgePassword(site, 'The last password, at the front', last, '200');
    await removeFronts(site, UNIT);
    await untilScraped(site);
    const scrapes = await query(site, 'sum(count_over_time(up[1d]))');
    const failed = await query(site, 'sum(count_over_time(up[1d]) - sum_over_time(up[1d]))');
    site.report(
      {
        measure: 'Failed scrapes',
        result: `${failed} of ${scrapes}`,
        bound: '0',
        isMet: failed === 0 && scrapes > 0,
        requests: { failed, sent: scrapes },
      },
      { measure: 'Notifications of a problem', result: `${calls}`, bound: '0', isMet: calls === 0 },
    );
    // Here only the hash decides.
    await judgePassword(site, 'The first password, without the front', first, '401');
    await judgePassword(site, 'The last password, without the front', last, '200');
  },
  async runUnaided(site) {
    const first = randomBytes(24).toString('hex');
    await deploy(site, first);
    await site.control.run(`install -m 600 -o prometheus password ${OWN_FILE}`);
    await startPrometheus(site, OWN_FILE);
    await rotateUnaided(site, {
      source: 'fleet-token --file password',
      answers: [[/prometheus\.service check.*Request: $/, '']],
    });
    await untilScraped(site);
    await removeFronts(site, UNIT);
    await judgePassword(site, 'The first password, without the front', first, '401');
    await judgePassword(site, 'The last password, without the front', site.control.read(OWN_FILE), '200');
  },
};

async function deploy(site: Site, password: string): Promise<void> {
  const { control, hosts } = site;
  for (const host of hosts) {
    // The other collectors would read the hardware of the machine that runs the test.
    host.write(
      `/etc/default/${UNIT}`,
      `ARGS="--web.config.file=${WEB_CONFIG} --collector.disable-defaults --collector.time"\n`,
    );
    host.write('/root/password', password);
    const hash = await host.run(`htpasswd -niBC 10 '' < password | tr -d ':\\n'; rm password`);
    host.write(WEB_CONFIG, `basic_auth_users:\n  prometheus: ${hash}\n`);
    await host.run(`chmod -R a+rX /etc/prometheus; systemctl start ${UNIT}`);
    await site.eventually(host, 'curl -sS 127.0.0.1:9100');
  }
  control.write('/root/password', password);
}

/** At the rate at which Prometheus scrapes. */
function restartPlainly(site: Site, password: string): Promise<void> {
  const urlOf = (number: number): string => `http://${site.hosts[number % 2]?.address}:9100/metrics`;
  const headers = { authorization: `Basic ${btoa(`prometheus:${password}`)}` };
  return measurePlainRestart(site, {
    restart: restartingUnit(site, UNIT, 'curl -sS 127.0.0.1:9100'),
    under: (work) => underTraffic(2, urlOf, work, () => headers),
  });
}

async function startPrometheus(site: Site, passwordFile: string): Promise<void> {
  const { control, hosts } = site;
  const jobs = Array.from({ length: JOBS }, (_, at) => ({
    job_name: `node-${at}`,
    scrape_interval: `${JOBS}s`,
    basic_auth: { username: 'prometheus', password_file: passwordFile },
    static_configs: [{ targets: hosts.map(({ name }) => `${name}:9100`) }],
  }));
  control.write('/etc/prometheus/prometheus.yml', JSON.stringify({ scrape_configs: jobs }));
  await restartPrometheus(site);
}

async function connect(site: Site): Promise<void> {
  const [command = ''] = readCommands(RECIPE, 0);
  // Prometheus keeps its connections for good.
  if (await connectFronts(site, UNIT, command)) await restartPrometheus(site);
  for (const host of site.hosts) await site.eventually(host, 'rollcall service check');
}

async function restartPrometheus(site: Site): Promise<void> {
  await site.control.run('systemctl restart prometheus');
  await site.eventually(site.control, 'curl -fsS 127.0.0.1:9090/-/ready');
  await untilScraped(site);
}

async function untilScraped(site: Site): Promise<void> {
  const fresh = `count(node_time_seconds > ${Date.now() / 1_000})`;
  await site.until('each target is scraped', async () => (await query(site, fresh)) === JOBS * site.hosts.length);
}

/** `NaN` without a result. */
async function query({ control }: Site, expression: string): Promise<number> {
  const answer = await control.run(`curl -fsS 127.0.0.1:9090/api/v1/query --data-urlencode 'query=${expression}'`);
  return Number(JSON.parse(answer).data.result[0]?.value[1]);
}

async function judgePassword(site: Site, measure: string, password: string, status: string): Promise<void> {
  const ask = (host: Host): Promise<string> =>
    host.run(`curl -sS -o /dev/null -w '%{http_code}' -u 'prometheus:${password}' 127.0.0.1:9100/metrics`);
  const answers = await Promise.all(site.hosts.map(ask));
  const isMet = answers.every((answer) => answer === status);
  site.report({ measure, result: answers.join(' '), bound: status, isMet });
}
