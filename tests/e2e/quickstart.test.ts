/**
 * Follows docs/quickstart.md with an existing fleet under constant traffic: a Python control plane, Perl daemons, and
 * two forgotten jobs.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { root } from './harness/child.ts';
import { createDocumentWorld, type DocumentWorld } from './harness/document-world.ts';
import { type Block, readBlocks } from './harness/documents.ts';
import { sleep, waitUntil } from './harness/wait-until.ts';
import { findServices, type Running, type Service, startService } from './integrations/services.ts';

const machines = ['control', 'web-1', 'web-2', 'web-3'];
const OLD_TOKEN = 'the-token-that-the-fleet-has-had-for-years';
/** Runs without root or systemd. package/debian.test.ts runs the commands unchanged. */
const page = readFileSync(join(root, 'docs/quickstart.md'), 'utf8')
  .replace(/^apt install .*/m, 'export ROLLCALL_HUB=unix:./hub/operator.sock')
  .replace('--dir /var/lib/rollcall --kek-file /etc/rollcall/kek', '--dir ./hub')
  .replace('systemctl enable --now rollcall-hub', 'rollcall hub start --dir ./hub --heartbeat 300ms --quiet-window 8s');

let world: DocumentWorld;
let services: readonly Service[];
const forwarders = new Map<string, Server>();
const running = new Map<string, Running>();

beforeAll(async () => {
  world = await createDocumentWorld();
  services = await findServices();
});
afterAll(async () => {
  for (const service of running.values()) await service.stop();
  for (const forwarder of forwarders.values()) forwarder.close();
  await world.close();
});

it('rotates the token of a fleet in Python and Perl, and finds the forgotten jobs', {
  timeout: 300_000,
}, async (t) => {
  const python = services.find(({ name }) => name === 'Python with check');
  const perl = services.find(({ name }) => name.startsWith('Perl'));
  // Skipped where an interpreter is missing.
  if (python?.missing !== undefined || perl?.missing !== undefined) t.skip('needs python3 and perl');
  writeFileSync(join(world.dir, 'node.env'), `NODE_ENV=production\nexport NODE_TOKEN="${OLD_TOKEN}"\n`);

  const steps = readBlocks(page);
  const commands = steps.flatMap((block) => block.steps).map(({ command }) => command);
  expect(commands.length).toBeLessThanOrEqual(10);
  const at = (command: string) =>
    steps.findIndex((block) => block.steps.some((step) => step.command.startsWith(command)));
  const [agents, start, status, advance] = [
    'systemctl enable --now rollcall-agent',
    'rollcall rotation start',
    'rollcall rotation status',
    'rollcall rotation advance',
  ].map(at) as [number, number, number, number];
  const follow = async (from: number, to: number) => {
    for (const block of steps.slice(from, to)) await world.run(block);
  };

  await follow(0, agents);
  for (const machine of machines) await startMachine(machine, (machine === 'control' ? python : perl) as Service);
  await verifyIntegration(OLD_TOKEN, 1);
  const traffic = startTraffic();
  const nightly = startJob('nightly-report/1');
  writeFileSync(
    join(world.dir, 'web-3/jobs/quarterly-audit'),
    `curl -H 'X-Node-Token: ${OLD_TOKEN}' http://control/nodes\n`,
  );

  await follow(start, status);
  let shown = '';
  const isFound = () => /nightly-report\/1 (?:at|from) 127\.0\.0\.23/.test(shown) && shown.includes('quarterly-audit');
  await waitUntil(
    'the status names both jobs',
    async () => {
      shown = (await world.run(steps[status] as Block)).replaceAll(/\s+/g, ' ');
      return isFound();
    },
    { withinMs: 120_000, story: () => shown },
  );

  // The old token is disabled only after both are repaired.
  const refusedAdvance = {
    ...(steps[advance] as Block),
    steps: [{ ...(steps[advance] as Block).steps[0], exit: 3, isWaitedFor: false }],
  } as Block;
  // A blocker names the latest caller. That can be a daemon, until the verifier reports the daemon's new version.
  await waitUntil(
    'the refusal names the nightly job',
    async () => {
      shown = await world.run(refusedAdvance);
      return shown.includes('nightly-report');
    },
    { withinMs: 30_000, story: () => shown },
  );
  nightly.repair();
  // The agent may have reported the first check after the rotation began, so that curl also counts as a caller.
  await verifyIntegration(readFileSync(join(world.dir, 'control/fleet-token/send'), 'utf8'), 2);
  writeFileSync(
    join(world.dir, 'web-3/jobs/quarterly-audit'),
    'curl -H "X-Node-Token: $(cat send)" http://control/nodes\n',
  );
  await world.run(readBlocks('```sh\nrollcall secret scan fleet-token\n```')[0] as Block);
  await follow(advance, steps.length);
  await waitUntil(
    'the old token is refused everywhere',
    async () => {
      const statuses = await Promise.all(machines.map((machine) => call(machine, OLD_TOKEN, 'check/1')));
      return statuses.every((code) => code === 401);
    },
    { withinMs: 60_000 },
  );

  const { accepted, refusals } = await traffic.stop();
  expect(refusals).toEqual([]);
  expect(accepted).toBeGreaterThan(500);
});

/** Performs the per-machine steps. Paths and ports are remapped, because four hosts share this machine. */
async function startMachine(machine: string, service: Service): Promise<void> {
  const home = join(world.dir, machine);
  mkdirSync(join(home, 'jobs'), { recursive: true });
  const [, config = ''] = /```yaml\n(state: [\s\S]*?)```/.exec(page) ?? [];
  // The service picks its port only after it has a token, so `probe_url` points to a forwarder.
  const forwarder = createServer((socket) => {
    const port = running.get(machine)?.port;
    if (port === undefined) {
      socket.destroy();
      return;
    }
    const inner = connect(port, '127.0.0.1');
    for (const [from, to] of [
      [socket, inner],
      [inner, socket],
    ] as const)
      from.on('error', () => to.destroy()).pipe(to);
  });
  await new Promise<void>((resolve) => forwarder.listen(0, '127.0.0.1', resolve));
  forwarders.set(machine, forwarder);
  const text = config
    .replace(/state: .*\n/, '')
    .replace('/etc/rollcall/fleet-token', `${home}/fleet-token`)
    .replace(':8080', `:${(forwarder.address() as AddressInfo).port}`);
  writeFileSync(join(home, 'agent.yaml'), `${text}    socket: ${home}/api.sock\n`);
  const start = `rollcall agent start --config ./${machine}/agent.yaml --join ./join-token`;
  const command = `${start} --state ./${machine}/state --host ${machine} --scan-paths ${home}/jobs`;
  await world.run(readBlocks(`\`\`\`sh\n${command}\n\`\`\``)[0] as Block);
  await waitUntil(`${machine} has the token`, () => existsSync(join(home, 'fleet-token/send')), { withinMs: 60_000 });
  running.set(machine, await startService(service, join(home, 'fleet-token')));
}

/** Runs the commands of the guide on the control plane's machine. */
async function verifyIntegration(token: string, version: number): Promise<void> {
  const guide = readFileSync(join(root, 'docs/guides/connect-a-service.md'), 'utf8')
    .replaceAll('/run/rollcall/verifiers', './control')
    .replaceAll('/var/lib/rollcall-agent', './control/state')
    .replaceAll('$TOKEN', token);
  const printed: string[] = [];
  for (const block of readBlocks(guide)) if (block.steps.length > 0) printed.push(await world.run(block));
  expect(printed[0]).toMatch(new RegExp(`^HTTP/1.1 200.*^X-Rollcall-Version: ${version}\r$`, 'ims'));
}

/** Every machine calls the control plane, and the control plane every machine, with the token of its token file. */
function startTraffic() {
  const refusals: string[] = [];
  let accepted = 0;
  let isStopping = false;
  const loop = async () => {
    while (!isStopping) {
      for (const machine of machines.slice(1)) {
        for (const [from, to] of [
          [machine, 'control'],
          ['control', machine],
        ] as const) {
          const token = readFileSync(join(world.dir, from, 'fleet-token/send'), 'utf8');
          const status = await call(to, token, `${from}/1`);
          if (status === 200) accepted += 1;
          else refusals.push(`${from} to ${to}: ${status}`);
        }
      }
      await sleep(50);
    }
  };
  const ended = loop();
  const stop = async () => {
    isStopping = true;
    await ended;
    return { accepted, refusals };
  };
  onTestFinished(async () => void (await stop()));
  return { stop };
}

function startJob(userAgent: string) {
  let token = () => OLD_TOKEN;
  const timer = setInterval(() => void call('control', token(), userAgent, '127.0.0.23').catch(() => undefined), 500);
  onTestFinished(() => clearInterval(timer));
  return {
    repair: () => {
      token = () => readFileSync(join(world.dir, 'web-3/fleet-token/send'), 'utf8');
    },
  };
}

function call(machine: string, token: string, userAgent: string, localAddress = '127.0.0.1'): Promise<number> {
  const { port } = running.get(machine) as Running;
  const headers = { 'X-Node-Token': token, 'User-Agent': userAgent };
  return new Promise((resolve, reject) => {
    const options = { port, host: '127.0.0.1', localAddress, path: '/nodes', headers, agent: false };
    request(options, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    })
      .on('error', reject)
      .end();
  });
}
