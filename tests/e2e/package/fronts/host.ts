/** A host with a hub, servers at their own ports, and a second network namespace from which strangers call them. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { prepareImage } from '../../../field/harness/image.ts';
import { waitUntil } from '../../harness/wait-until.ts';
import { bootMachine, bootRoot, type Machine } from '../machines.ts';
import { requirePhase } from '../poll-rotation.ts';
import { linkReleaseFiles } from '../release-files.ts';

export const CONNECT = 'rollcall service connect --start-timeout 5s --yes';
export const AS_STRANGER = 'ip netns exec stranger';
/** What callers get if each request succeeds, and the server sees their own addresses. */
export const ALL_SERVED = '200 192.0.2.2\n200 2001:db8::2';
/** Each unit has a secret of the same name. */
export const PORTS = { nginx: 8080, checking: 8001, shared: 8002, held: 8003, open: 8004, exclusive: 8005 } as const;
export type Server = keyof typeof PORTS;

const WORDS: Partial<Record<Server, string>> = { held: 'open', open: 'open', exclusive: 'exclusive' };
const ACCEPT_HELD = `rollcall rotation accept held no_service --for all --reason 'The program only sends it'`;
const NETWORK = `ip netns add stranger; ip link add lan type veth peer name lan netns stranger
  for side in '1' '2 -n stranger'; do set -- $side; n=$1; shift
    ip "$@" address add 192.0.2.$n/24 dev lan; ip "$@" address add 2001:db8::$n/64 dev lan nodad; ip "$@" link set lan up
  done`;

export const first = (name: string): string => hash('sha256', name).slice(0, 40);

export class Host {
  readonly #dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  #machine: Machine | undefined;

  run(script: string): Promise<string> {
    return (this.#machine as Machine).run(script);
  }

  eventually(script: string): Promise<string> {
    const options = { refusals: ['exited with'], withinMs: 240_000, everyMs: 1_000 };
    return waitUntil(script, async () => (await this.run(script)) || 'yes', options);
  }

  async boot(names: readonly Server[] = Object.keys(PORTS) as Server[]): Promise<void> {
    const root = join(this.#dir, 'web');
    const machine = await bootMachine(await prepareImage({ packages: ['iproute2', 'nftables', 'ufw'] }), root);
    this.#machine = machine;
    await linkReleaseFiles(join(root, 'root'));
    for (const file of ['server.py', 'caller.py', 'count-diversions.py'])
      machine.write(`/srv/${file}`, readFileSync(join(import.meta.dirname, file)));
    for (const name of names) {
      machine.write(`/etc/${name}.token`, first(name));
      if (name === 'nginx') continue;
      const start = `ExecStart=/usr/bin/python3 /srv/server.py ${PORTS[name]} ${WORDS[name] ?? ''}`;
      const unit = `[Service]\nEnvironmentFile=/etc/${name}.env\n${start}\n[Install]\nWantedBy=multi-user.target\n`;
      machine.write(`/etc/systemd/system/${name}.service`, unit);
      machine.write(`/etc/${name}.env`, `TOKEN=${first(name)}\n`);
    }
    machine.write(
      '/etc/nginx/conf.d/api.conf',
      `server { listen 8080; listen [::]:8080; access_log off;
        if ($http_x_node_token != "${first('nginx')}") { return 401; } return 200 $remote_addr; }\n`,
    );
    await machine.run(`dpkg -i rollcall_*.deb; ${NETWORK}
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      for name in ${names.join(' ')}; do
        rollcall secret import $name --file /etc/$name.token --format keep; rollcall secret policy $name --unattended
      done
      ${names.includes('held') ? ACCEPT_HELD : ''}
      sleep 2; systemctl enable ${names.join(' ')}; systemctl restart ${names.join(' ')}`);
    await this.eventually(`rollcall agent status | grep -w ${names.at(-1)}`);
    await machine.run('rollcall service connect /etc/*.token --reload-command /bin/true');
  }

  async reboot(): Promise<void> {
    await this.#machine?.shutDown();
    this.#machine = await bootRoot(join(this.#dir, 'web'));
    await this.run(NETWORK);
  }

  async stop(): Promise<void> {
    await this.#machine?.stop();
    rmSync(this.#dir, { recursive: true });
  }

  /** The status that a stranger gets, or `000` if the port is closed. Without a token, it sends the current one. */
  ask(name: Server, token = `$(cat /etc/${name}.token)`, address = '192.0.2.1'): Promise<string> {
    const url = `'http://${address}:${PORTS[name]}'`;
    return this.run(
      `${AS_STRANGER} curl -gsm 5 -o /dev/null -w '%{http_code}' -H "X-Node-Token: ${token}" ${url} || true`,
    );
  }

  /** Resolves to the different outcomes of the requests that strangers have sent meanwhile. Each caller keeps a connection for one of `seconds`. */
  async callDuring(
    name: Server,
    act: () => Promise<unknown>,
    seconds: readonly number[] = [0, 20],
    { port, authority }: { port: number; authority?: string } = { port: PORTS[name] },
  ): Promise<string> {
    const stop = `/run/stop-${name}`;
    await this.run(`rm -f ${stop}`);
    const calling = this.run(
      `AUTHORITY=${authority ?? ''} ${AS_STRANGER} python3 /srv/caller.py ${port} /etc/${name}.token ${stop} ${seconds.join(' ')}`,
    );
    try {
      await this.run('sleep 1').then(act);
    } finally {
      await this.run(`sleep 1; touch ${stop}`);
    }
    return calling;
  }

  async rotate(name: Server): Promise<void> {
    await this.eventually(`! rollcall service list | grep '^${name} .*bypassed'`);
    await this.run(`rollcall rotation start ${name} --auto all`);
    await this.finish(name);
  }

  /** A failure shows the last status. */
  async finish(name: Server): Promise<void> {
    await this.eventually(requirePhase(name, 'done'));
  }

  invocationOf(unit: string): Promise<string> {
    return this.run(`systemctl show -P InvocationID ${unit}`);
  }
}
