/** A host with its own files, an agent that searches them, and possibly a service. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { dirname, join } from 'node:path';
import { type Child, startChild } from '../harness/child.ts';
import { type Fleet, freePort } from '../harness/fleet.ts';
import { SECRET } from './dashboard-fleet.ts';

export interface Machine extends AsyncDisposable {
  readonly agent: Child;
  /** `path` is below the machine's root directory. */
  readonly write: (path: string, text: string) => void;
  readonly tokenToSend: () => string;
  /** Calls this machine's service, and returns the HTTP status. */
  readonly call: (token: string, userAgent: string, localAddress?: string) => Promise<number>;
}

/** The secret must be assigned to all hosts. Files in the fleet's directory `searched` are on every machine. */
export async function startMachine(fleet: Fleet, host: string, service?: string): Promise<Machine> {
  const root = join(fleet.dir, 'machines', host);
  const searched = join(root, 'etc');
  const tokens = join(root, 'token');
  const port = await freePort();
  const url = `http://127.0.0.1:${port}/`;
  mkdirSync(searched, { recursive: true, mode: 0o700 });
  const checks = service !== undefined && { name: service, socket: join(root, 'usage.sock'), probe_url: url };
  const config = {
    join: fleet.write(`${host}.token`, await fleet.addHost(host)),
    token_files: [{ name: 'jobs', secret: SECRET, path: tokens, ...checks }],
  };
  const file = fleet.write(`${host}.yaml`, JSON.stringify(config));
  const agent = fleet.startAgent(host, '--config', file, '--scan-paths', `${searched},${join(fleet.dir, 'searched')}`);
  const tokenToSend = (): string => readFileSync(join(tokens, 'send'), 'utf8');
  await fleet.waitUntil(`${host} has the token`, async () => tokenToSend() !== '');

  const main = join(import.meta.dirname, 'service.ts');
  const program =
    service === undefined
      ? undefined
      : startChild({ name: service, main, args: [String(port), tokens], recorder: fleet.recorder });
  const call: Machine['call'] = (token, userAgent, localAddress) =>
    new Promise((resolve, reject) => {
      const options = { headers: { 'X-Node-Token': token, 'User-Agent': userAgent }, localAddress, agent: false };
      get(url, options, (response) => resolve(response.resume().statusCode ?? 0)).on('error', reject);
    });
  if (program !== undefined) await fleet.waitUntil(`${service} listens`, () => call('', '').catch(() => undefined));
  return {
    agent,
    tokenToSend,
    call,
    write: (path, text) => {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    },
    [Symbol.asyncDispose]: async () => void (await program?.kill('SIGKILL')),
  };
}
