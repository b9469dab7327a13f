/** Prometheus scrapes node_exporter on two hosts. The exporter knows one bcrypt hash for each user. */
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { readRecipe } from '../harness/recipe.ts';
import { rotateOnSchedules } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';

const RECIPE = 'node_exporter';
const UNIT = 'prometheus-node-exporter';
const PASSWORD_FILE = '/etc/rollcall/tokens/prometheus/send';
/** A scrape must end within its interval. Several jobs give each host a scrape a second, without so short a timeout. */
const JOBS = 5;

export const nodeExporter: Member = {
  recipe: RECIPE,
  packages: ['prometheus', UNIT],
  hosts: ['node-1', 'node-2'],
  async run(site, isShort) {
    await deploy(site);
    site.say('deployed Prometheus and the exporters');
    const first = await site.control.run(`cat ${PASSWORD_FILE}`);
    await rotateOnSchedules(site, ['fleet-token'], isShort ? 1 : 3);
    await untilScraped(site);
    const scrapes = await query(site, 'sum(count_over_time(up[1d]))');
    const failed = await query(site, 'sum(count_over_time(up[1d]) - sum_over_time(up[1d]))');
    const calls = site.calls().length;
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
    await judgePassword(site, 'The first password', first, '401');
    await judgePassword(site, 'The last password', await site.control.run(`cat ${PASSWORD_FILE}`), '200');
  },
};

async function deploy(site: Site): Promise<void> {
  const { control, hosts } = site;
  await control.run(`rollcall secret create fleet-token; ${readRecipe('prometheus', 'sh')}`);
  for (const host of hosts) {
    host.write('/etc/prometheus/web.yml.tmpl', readRecipe(RECIPE, 'yaml'));
    await host.run(`mkdir /etc/systemd/system/${UNIT}.service.d`);
    host.write(`/etc/systemd/system/${UNIT}.service.d/override.conf`, readRecipe(RECIPE, 'ini'));
    // The other collectors would read the hardware of the machine that runs the test.
    host.write(`/etc/default/${UNIT}`, 'ARGS="--collector.disable-defaults --collector.time"\n');
    await host.run(`${readRecipe(RECIPE, 'sh')}
      chmod -R a+rX /etc/prometheus; systemctl daemon-reload; systemctl start ${UNIT}`);
    await site.eventually(host, 'rollcall service check');
  }
  const jobs = Array.from({ length: JOBS }, (_, at) => ({
    job_name: `node-${at}`,
    scrape_interval: `${JOBS}s`,
    basic_auth: { username: 'prometheus', password_file: PASSWORD_FILE },
    static_configs: [{ targets: hosts.map(({ name }) => `${name}:9100`) }],
  }));
  control.write('/etc/prometheus/prometheus.yml', JSON.stringify({ scrape_configs: jobs }));
  await control.run('systemctl start prometheus');
  await site.eventually(control, 'curl -fsS 127.0.0.1:9090/-/ready');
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

/** Asks Rollcall's port, and the exporter's own, where only the hash decides. */
async function judgePassword(site: Site, what: string, password: string, status: string): Promise<void> {
  const ask = (host: Host): Promise<string> =>
    host.run(`own=$(journalctl -u ${UNIT} -o cat | sed -n 's/.*"Listening on" address=//p' | tail -n 1)
      for address in 127.0.0.1:9100 "$own"; do
        curl -sS -o /dev/null -w '%{http_code}\\n' -u 'prometheus:${password}' "$address/metrics"
      done`);
  const answers = (await Promise.all(site.hosts.map(ask))).flatMap((lines) => lines.split('\n'));
  const isMet = answers.every((answer) => answer === status);
  site.report({ measure: `${what}, at each port`, result: answers.join(' '), bound: status, isMet });
}
