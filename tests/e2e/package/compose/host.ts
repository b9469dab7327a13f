/** A host with a hub, Docker and the current Compose. Each project in /srv has a secret of the same name. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { prepareImage } from '../../../field/harness/image.ts';
import { waitUntil } from '../../harness/wait-until.ts';
import { bootMachine, bootRoot, type Machine } from '../machines.ts';
import { requirePhase } from '../poll-rotation.ts';
import { linkReleaseFiles } from '../release-files.ts';

export const CONNECT = 'rollcall service connect --start-timeout 3s --yes';
export const first = (name: string): string => hash('sha256', name).slice(0, 40);

export const DISK = { packages: ['docker.io', 'busybox-static', 'iptables'], condaPackages: ['docker-compose=5.5.1'] };
const COMPOSE = '/usr/local/bin/docker-compose';
const HEALTH = {
  test: ['CMD', '/busybox', 'wget', '-qO-', 'http://127.0.0.1:8000/health'],
  ...{ interval: '2s', retries: 3, start_period: '10s', timeout: '10s' },
};

/** A service that runs `app.py`. The image is small, because it borrows the host's Python. */
export function app({ file = [], volumes = [], ...more }: Record<string, unknown> = {}): object {
  const command = ['/usr/bin/python3', '-B', '/app.py', file].flat();
  return { image: 'app', command, volumes: ['/usr:/usr:ro', volumes].flat(), ...more };
}

export const checkedApp = (more: Record<string, unknown>): object =>
  app({ healthcheck: HEALTH, restart: 'unless-stopped', ...more });

export class Host {
  readonly #dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  #machine: Machine | undefined;

  run(script: string): Promise<string> {
    return (this.#machine as Machine).run(script);
  }

  /** The error of a command that must fail, on one line. */
  async refuse(command: string): Promise<string> {
    return (await this.run(`! ${command} 2>&1`)).replaceAll(/\s+/g, ' ');
  }

  /** A failure shows the last output of `command`. */
  shows(command: string, text: string): Promise<string> {
    const script = `s=$(${command} 2>&1 | tr -s ' \\n' ' '); echo "$s"; echo "$s" | grep -q -- '${text}'`;
    return waitUntil(script, () => this.run(script), { refusals: ['exited with'], withinMs: 400_000, everyMs: 2_000 });
  }

  async boot(): Promise<void> {
    const root = join(this.#dir, 'web');
    this.#machine = await bootMachine(await prepareImage(DISK), root);
    await linkReleaseFiles(join(root, 'root'));
    await this.#write('/root/image/app.py', readFileSync(join(import.meta.dirname, 'app.py')));
    await this.run(`dpkg -i rollcall_*.deb; systemctl enable --now docker
      cp /bin/busybox image; ln -s usr/lib usr/lib64 image; tar -C image -c . | docker import - app
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/srv]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`);
  }

  /** Installs another version of Compose beside the current one, and resolves to its path. */
  async installCompose(version: string): Promise<string> {
    const image = await prepareImage({ ...DISK, condaPackages: [`docker-compose=${version}`] });
    const path = `/opt/compose-${version}/docker-compose`;
    await this.#write(path, readFileSync(join(image, COMPOSE)));
    await this.run(`chmod +x ${path}`);
    return path;
  }

  /** `files` are beside its Compose file and its `.env`, which has TOKEN. */
  async deploy(name: string, project: object, files: Record<string, string> = {}, program = COMPOSE): Promise<void> {
    const all = { 'compose.yaml': JSON.stringify(project, null, 2), '.env': `TOKEN=${first(name)}\n`, ...files };
    for (const [path, text] of Object.entries(all)) await this.#write(`/srv/${name}/${path}`, text);
    await this.compose(name, "--profile '*' up --detach --wait", program);
    await this.run(`rollcall secret import ${name} --env-file /srv/${name}/.env --variable TOKEN --format keep --used-by web
      rollcall secret policy ${name} --unattended`);
    await this.shows('rollcall agent status', `\\b${name}\\b`);
  }

  compose(name: string, words: string, program = COMPOSE): Promise<string> {
    return this.run(`cd /srv/${name}; ${program} ${words} 2>&1`);
  }

  /** The value that the program itself has. */
  ask(container: string): Promise<string> {
    return this.shows(`docker exec ${container} /busybox wget -qO- 127.0.0.1:8000/has`, '^[0-9a-f]\\{40\\} *$');
  }

  valueOf(name: string): Promise<string> {
    return this.run(`sed -n 's/^TOKEN=//p' /srv/${name}/.env`);
  }

  runOf(container: string): Promise<string> {
    return this.run(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' ${container}`);
  }

  /** For a token that no front checks. */
  async start(name: string): Promise<void> {
    await this.run(`rollcall rotation accept ${name} no_service --for all --reason 'The programs only send it'`);
    await this.shows(`rollcall rotation start ${name} --auto all && echo has begun`, 'has begun');
  }

  async finish(name: string): Promise<void> {
    await this.shows(`{ ${requirePhase(name, 'done')}; }`, ': done');
  }

  async reboot(): Promise<void> {
    await this.#machine?.shutDown();
    this.#machine = await bootRoot(join(this.#dir, 'web'));
  }

  async #write(path: string, content: string | Buffer): Promise<void> {
    await this.run(`mkdir -p ${dirname(path)}`);
    this.#machine?.write(path, content);
  }

  async stop(): Promise<void> {
    await this.#machine?.stop();
    rmSync(this.#dir, { recursive: true });
  }
}
