/** HAProxy terminates TLS on two hosts, and accepts each token in a file with one pattern per line. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { readRecipe } from '../harness/recipe.ts';
import { rollBack, rotateOnSchedules } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';

const RECIPE = 'HAProxy with a list of tokens';
const SECRET = 'api-token';
const FILES = join(import.meta.dirname, 'files');
const CALLER_FILE = '/etc/api-token';
const CALLER_LOG = '/var/log/call-edges';

export const tokenList: Member = {
  recipe: RECIPE,
  // The unit's ExecReload needs the `kill` of procps.
  packages: ['haproxy', 'openssl', 'procps'],
  hosts: ['edge-1', 'edge-2'],
  async run(site, isShort) {
    const { control, hosts } = site;
    const first = randomBytes(24).toString('hex');
    await deploy(site, first);
    const runs = await listRuns(hosts);
    await control.run(`rollcall secret import ${SECRET} --file ${CALLER_FILE} --format keep`);
    for (const host of [control, ...hosts]) await site.eventually(host, `rollcall agent status | grep ${SECRET}`);
    await control.run(`rollcall service connect ${CALLER_FILE} --reload-command /bin/true --yes`);
    for (const host of hosts) site.say(await host.run(`${readRecipe(RECIPE, 'sh').trim()} --yes 2>&1`));
    await control.run(readRecipe(RECIPE, 'sh', 1));
    await rotateOnSchedules(site, [SECRET], isShort ? 1 : 3);
    if (!isShort) await rollBack(site, SECRET);

    const statuses = control.read(CALLER_LOG).trim().split('\n');
    const requests = { failed: statuses.filter((status) => status !== '200').length, sent: statuses.length };
    const restarts = (await listRuns(hosts)).filter((run, at) => run !== runs[at]).length;
    site.report(
      {
        measure: 'Failed requests',
        result: `${requests.failed} of ${requests.sent}`,
        bound: '0',
        isMet: requests.failed === 0,
        requests,
      },
      { measure: 'Hosts on which HAProxy restarted', result: `${restarts}`, bound: '0', isMet: restarts === 0 },
    );
    await expectStatus(site, 'The first token', first, '401');
    await expectStatus(site, 'The last token', control.read(CALLER_FILE).trim(), '200');
  },
};

async function deploy(site: Site, token: string): Promise<void> {
  const { control, hosts } = site;
  for (const host of hosts) {
    host.copy(join(FILES, 'haproxy.cfg'), '/etc/haproxy/haproxy.cfg');
    host.write('/etc/haproxy/tokens', `# The tokens of the API\n${token}\n`);
    await host.run(`cd /etc/haproxy; chmod 600 tokens
      openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=edge -keyout key -out crt 2>&1
      cat crt key > tls.pem; rm crt key; systemctl start haproxy`);
    await site.eventually(host, 'curl -ksS https://localhost:8443/');
  }
  control.write(CALLER_FILE, `${token}\n`);
  control.copy(join(FILES, 'call-edges'), '/usr/local/bin/call-edges');
  await control.run(`chmod 600 ${CALLER_FILE}; systemd-run --unit call-edges /usr/local/bin/call-edges 2>&1`);
}

function listRuns(hosts: readonly Host[]): Promise<string[]> {
  return Promise.all(hosts.map((host) => host.run('systemctl show --value -p InvocationID haproxy')));
}

async function expectStatus(site: Site, measure: string, token: string, status: string): Promise<void> {
  const script = `curl -ksS -o /dev/null -w '%{http_code}' -H 'X-Token: ${token}' https://localhost:8443/`;
  const answers = await Promise.all(site.hosts.map((host) => host.run(script)));
  site.report({ measure, result: answers.join(' '), bound: status, isMet: answers.every((one) => one === status) });
}
