/**
 * The fleet of the virtual machine tests: one guest that runs nginx and Rollcall's Debian package. The hub and the
 * callers run outside the guest, in a private network namespace, so that the virtual machine does not slow them down.
 */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { mainFile, root } from '../harness/child.ts';
import { NotYet, sleep, waitUntil } from '../harness/wait-until.ts';
import { linkReleaseFiles } from '../package/release-files.ts';
import { Guest, WHILE_FAILING } from './guest.ts';
import type { System } from './image.ts';
import { Network } from './network.ts';

export const CONNECT = 'rollcall service connect --yes';
export const SITE = '/etc/nginx/conf.d/api.conf';
/** The script that installs the package in the guest. */
export const INSTALL = 'tar -xf /dev/vdb; dpkg -i rollcall_*.deb';
/** What `call` returns if both requests succeed, and the server sees the caller's own address. */
export const ALL_SERVED = ['200 192.0.2.2', '200 2001:db8::2'];

const GUEST_ADDRESSES = ['192.0.2.1', '[2001:db8::1]'];
const ROLLCALL = [process.execPath, '--', mainFile];

/** Returns the fixed value with which the secret of this name is imported. */
export const firstVersionOf = (secret: string): string => hash('sha256', secret).slice(0, 40);

/**
 * Returns an nginx site that checks the token itself, and answers with the caller's address and the token that nginx
 * has loaded. The answer splits the token in two, because a front (Rollcall's proxy on the server's port) would replace
 * a whole token with the one that the caller sent.
 */
export const siteWith = (token: string): string => `server {
  listen 80; listen [::]:80; access_log off;
  set $token "${token}";
  if ($http_x_node_token != $token) { return 401; }
  if ($token ~ "^(..........)(.*)$") { return 200 "$remote_addr $1 $2"; }
}
`;

/** The hub, the guest and the callers of one test. */
export class Fleet {
  guest!: Guest;
  /** The value of the secret `api` that nginx reported last. Callers send it. */
  token: string = firstVersionOf('api');
  readonly #directory = mkdtempSync(join(tmpdir(), 'rollcall-'));
  readonly #hubDirectory = join(this.#directory, 'hub');
  readonly #operator = ['env', `ROLLCALL_HUB=unix:${this.#hubDirectory}/operator.sock`, ...ROLLCALL];
  #network!: Network;

  /** Starts the hub, and boots the guest. The package is not installed yet. */
  async start(system: System, { hasSelinux = false } = {}): Promise<void> {
    this.#network = await Network.create();
    this.guest = await Guest.create(this.#network, system, this.#directory, await this.#buildPackage(system));
    await Promise.all([this.guest.boot({ hasSelinux }), this.#startHub()]);
    await this.guest.write(SITE, siteWith(this.token));
    await this.guest.run('rm -f /etc/nginx/sites-enabled/default; systemctl restart nginx');
  }

  async stop(): Promise<void> {
    await this.#network?.remove();
    rmSync(this.#directory, { recursive: true });
  }

  /** Runs a `rollcall` command against the hub, outside the guest, and returns its output. */
  onHub(...args: string[]): Promise<string> {
    return this.#network.run([...this.#operator, ...args]);
  }

  /** Imports a secret, and allows its rotations to finish without an operator. */
  async importSecret(name: string): Promise<void> {
    const file = join(this.#directory, name);
    writeFileSync(file, firstVersionOf(name), { mode: 0o600 });
    await this.onHub('secret', 'import', name, '--file', file, '--format', 'keep');
    await this.onHub('secret', 'policy', name, '--unattended');
  }

  /** Adds the host `web` to the hub, and saves its join token in the guest as /root/join-token. */
  async addHost(): Promise<void> {
    await this.guest.write('/root/join-token', await this.onHub('host', 'add', 'web'));
  }

  /** Joins the guest to the hub as the tutorial does, and puts a front that checks the token on nginx's port. */
  async joinAndConnect(): Promise<void> {
    await this.guest.run(`mkdir -p /etc/app; echo 'scan_paths: [/etc/nginx, /etc/app]' >> /etc/rollcall/agent.yaml
      rollcall agent join --timeout 5m < join-token; rm join-token
      ${CONNECT} nginx ${SITE} --listen :80`);
  }

  /**
   * Sends one request over IPv4 and one over IPv6, without retries. Returns the status of each, followed on success by
   * the caller's address as the server saw it. Updates `token` from the answers.
   */
  call(port = 80, token = this.token): Promise<string[]> {
    const ask = async (address: string): Promise<string> => {
      const curl = `curl -gs --connect-timeout 5 -m 90 -w '\\n%{http_code}' -H "X-Node-Token: $0" "$1" || true`;
      const lines = (await this.#network.run(['sh', '-c', curl, token, `http://${address}:${port}/`])).split('\n');
      if (lines.at(-1) !== '200') return lines.at(-1) ?? '';
      const [caller, ...loaded] = lines[0]?.split(' ') ?? [];
      if (loaded.length > 0) this.token = loaded.join('');
      return `200 ${caller}`;
    };
    return Promise.all(GUEST_ADDRESSES.map(ask));
  }

  async waitUntilServed(port = 80): Promise<void> {
    const isServed = async (): Promise<boolean> => {
      const outcomes = await this.call(port);
      if (outcomes.join() !== ALL_SERVED.join()) throw new NotYet(outcomes.join());
      return true;
    };
    await waitUntil(`port ${port} answers`, isServed, { withinMs: 180_000, everyMs: 1_000 });
  }

  /** Keeps sending requests while `act` runs, and returns their distinct outcomes. */
  async callDuring(act: () => Promise<unknown>, port = 80): Promise<string[]> {
    const outcomes = new Set<string>();
    const finished = new AbortController();
    const keepCalling = async (): Promise<void> => {
      while (!finished.signal.aborted) {
        for (const outcome of await this.call(port)) outcomes.add(outcome);
        await sleep(1_000);
      }
    };
    await Promise.all([keepCalling(), act().finally(() => finished.abort())]);
    return [...outcomes].toSorted();
  }

  async startRotation(secret = 'api'): Promise<void> {
    await this.onHub('rotation', 'start', secret, '--auto', 'all');
  }

  /** Returns the text of `rotation status`, which exits with 3 while the rotation is blocked. */
  statusOf(secret: string): Promise<string> {
    return this.#network.run([
      'sh',
      '-c',
      '"$@" || test $? = 3',
      'sh',
      ...this.#operator,
      'rotation',
      'status',
      secret,
    ]);
  }

  /** Resolves when the rotation is done. A timeout shows its last status. */
  async finishRotation(secret = 'api'): Promise<void> {
    const isDone = async (): Promise<boolean> => {
      const status = await this.statusOf(secret);
      if (!status.includes(': done')) throw new NotYet(status);
      return true;
    };
    await waitUntil('the rotation is done', isDone, { ...WHILE_FAILING, everyMs: 3_000 });
  }

  /** Rotates the secret, and returns the outcomes of the requests that callers have sent to the port meanwhile. */
  rotate(secret = 'api', port = 80): Promise<string[]> {
    return this.callDuring(() => this.startRotation(secret).then(() => this.finishRotation(secret)), port);
  }

  /** Prints the guest's latest Rollcall and nginx log lines and its SELinux denials, for a failed test. */
  async printLogs(): Promise<void> {
    const script = "journalctl -b -n 40 -u 'rollcall-*' -u nginx; dmesg | grep avc: | tail";
    console.error(await this.guest.run(script).catch(String));
  }

  async #buildPackage({ architecture }: System): Promise<string> {
    const out = join(this.#directory, 'package');
    if (architecture === 'amd64') await linkReleaseFiles(out);
    else {
      const build = [join(root, 'scripts/package/main.ts'), '--arch', architecture, '--no-image', '--out', out];
      await promisify(execFile)(process.execPath, build);
    }
    return join(out, readdirSync(out).find((name) => name.endsWith('.deb')) ?? '');
  }

  async #startHub(): Promise<void> {
    const config = join(this.#directory, 'hub.yaml');
    writeFileSync(config, 'heartbeat: 5s\nquiet_window: 20s\n');
    await this.#network.run([...ROLLCALL, 'hub', 'init', '--dir', this.#hubDirectory, '--listen', '192.0.2.2:7443']);
    this.#network.start([...ROLLCALL, 'hub', 'start', '--dir', this.#hubDirectory, '--config', config], {
      stdio: 'ignore',
    });
    await waitUntil('the hub answers', () => this.onHub('hub', 'status'), WHILE_FAILING);
    await this.importSecret('api');
  }
}
