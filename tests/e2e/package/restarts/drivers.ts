/**
 * Describes the four ways in which Rollcall restarts a program to give it a new token: as a connected systemd unit, as
 * a Compose container, under the `rollcall run` wrapper, and through the `restart_unit` setting of a token file. Each
 * driver sets up a test program as an operator would, and declares how its behavior differs from the others.
 * `restart-contract.main.test.ts` and `restart-kills.alone.test.ts` run their cases for every driver.
 */
import type { Host } from './host.ts';
import { Program } from './program.ts';
import { Secret } from './secret.ts';
import { startUnit } from './start-unit.ts';

/** The states through which a restart can pass. */
export type State =
  | 'idle'
  | 'draining'
  | 'holding'
  | 'stopping'
  | 'writing'
  | 'reloading'
  | 'restarting'
  | 'verifying'
  | 'rollingBack'
  | 'failed';

/**
 * What a case needs beyond a restart: a drain command, a program that opens its file itself, held requests, or a reload.
 * A driver ignores a need that it cannot meet.
 */
export type Need = 'drain' | 'file' | 'front' | 'reload';

export interface Driver {
  readonly name: string;
  /** How long a new process with a port must stay up before its restart counts as successful. */
  readonly staysUpSeconds: number;
  /** Whether it notices that a new process does not listen. */
  readonly seesPorts: boolean;
  /** Whether it returns to the previous version without an operator. */
  readonly rollsBack: boolean;
  /** The cause that it reports if a reload fails. Absent if it never reloads a program. */
  readonly reloadFailure?: RegExp;
  /** Whether it always stops the program before it writes the file. Otherwise the stop is a part of `restarting`. */
  readonly stopsFirst: boolean;
  /** Whether a restart continues after the agent was killed. Otherwise the next agent repeats the restart. */
  readonly resumes: boolean;
  /** The states that a restart by this driver never enters. */
  readonly lacks: readonly State[];
  /** Returns the `unit` under which the agent logs the states. Absent if the agent logs none. */
  readonly formatUnit?: (name: string) => string;
  /** Returns the command with which an operator restarts the program. */
  readonly formatRestart: (name: string) => string;
  /** Starts the program, and connects it to Rollcall. */
  readonly deploy: (program: Program, need?: Need) => Promise<void>;
}

const restartUnit = (name: string): string => `systemctl reset-failed ${name}; systemctl restart ${name}`;

export const DRIVERS: readonly Driver[] = [
  {
    name: 'systemd',
    staysUpSeconds: 11,
    seesPorts: true,
    rollsBack: true,
    reloadFailure: /failed to reload/,
    stopsFirst: false,
    resumes: true,
    lacks: [],
    formatUnit: (name) => `${name}.service`,
    formatRestart: restartUnit,
    deploy: deployUnit,
  },
  {
    name: 'compose',
    staysUpSeconds: 11,
    seesPorts: true,
    rollsBack: true,
    stopsFirst: false,
    resumes: true,
    lacks: ['stopping', 'reloading'],
    formatUnit: (name) => `compose:${name}/app`,
    formatRestart: (name) => `docker restart ${name}-app-1`,
    deploy: deployContainer,
  },
  {
    name: 'wrapper',
    staysUpSeconds: 5,
    seesPorts: true,
    rollsBack: true,
    stopsFirst: true,
    resumes: true,
    lacks: ['draining', 'reloading'],
    formatRestart: restartUnit,
    deploy: deployWrapped,
  },
  {
    name: 'restart_unit',
    staysUpSeconds: 5,
    seesPorts: false,
    rollsBack: false,
    reloadFailure: /token_file_reload_failed/,
    stopsFirst: false,
    resumes: false,
    lacks: ['holding', 'stopping', 'rollingBack'],
    formatRestart: restartUnit,
    deploy: deployWithRestartUnit,
  },
];

/**
 * Deploys a program with a secret of its own, and returns it once it serves requests. Its list of events starts empty.
 */
export async function deployProgram(host: Host, driver: Driver, id: string, need?: Need): Promise<Program> {
  const program = new Program(host, new Secret(host, `${driver.name}-${id}`.replace('_', '-').toLowerCase()));
  await program.secret.import();
  await driver.deploy(program, need);
  await program.waitUntilServing('old');
  program.reset(program.oldToken);
  return program;
}

type Flags = Partial<Record<Need, string>>;

const formatDrain = (program: Program): string => `--drain '${program.formatStep('drain')}' --drain-timeout 10m`;

async function deployUnit(program: Program, need?: Need): Promise<void> {
  const { host, name, file, port } = program;
  await startUnit(program, { opensFile: need === 'file' || need === 'reload' });
  const flags: Flags = {
    drain: formatDrain(program),
    file,
    front: `--hold 127.0.0.1:${port} --drain-timeout 10m --hold-timeout 10m`,
    reload: `${file} --listen 127.0.0.1:${port} --share-port --hold-timeout 10m`,
  };
  await host.connect(`${name} ${(need && flags[need]) ?? ''}`);
}

async function deployContainer(program: Program, need?: Need): Promise<void> {
  const { host, name, file, port, directory } = program;
  const app = {
    image: 'app',
    command: program.formatCommand().split(' '),
    env_file: file,
    environment: { ADDRESS: '0.0.0.0' },
    volumes: ['/usr:/usr:ro', `${directory}:${directory}`],
    network_mode: 'bridge',
    ports: [`127.0.0.1:${port}:${port}`],
    stop_grace_period: '15m',
  };
  program.writeToken(program.secret.first);
  host.write(`/srv/${name}/compose.yaml`, JSON.stringify({ services: { app } }, null, 2));
  await host.run(`cd /srv/${name}; /usr/local/bin/docker-compose up --detach`);
  await program.waitUntilServing('old');
  const flags: Flags = { drain: formatDrain(program), front: `--listen :${port} --share-port --drain-timeout 10m` };
  await host.connect(`compose:${name}/app ${(need && flags[need]) ?? ''}`);
}

async function deployWrapped(program: Program): Promise<void> {
  const { host, name, port } = program;
  await startUnit(program);
  // The start timeout is that of the other drivers, so that a slow machine does not look like a hang.
  const limits = '--start-timeout 90s --drain-timeout 10m --hold-timeout 10m';
  await host.connect(`${name} --hold 127.0.0.1:${port} --to 127.0.0.1:${host.takePort()} ${limits}`);
}

/**
 * Deploys a program whose token file has `restart_unit`, or `reload_unit` if the case needs a reload. With
 * `reload_unit`, the same driver only reloads the program, and never restarts it. This function writes the agent's
 * configuration directly, because `service connect --restart-unit` would create a connected unit instead.
 */
async function deployWithRestartUnit(program: Program, need?: Need): Promise<void> {
  const { host, name, file, secret } = program;
  await startUnit(program, { opensFile: need === 'reload' });
  const tokenFile = {
    name,
    path: file,
    in_place: true,
    secret: secret.name,
    [need === 'reload' ? 'reload_unit' : 'restart_unit']: `${name}.service`,
    ...(need === 'drain' && { drain_command: program.formatStep('drain').split(' ') }),
  };
  host.write(`/etc/rollcall/agent.d/${name}.yaml`, JSON.stringify({ token_files: [tokenFile] }));
  await host.run('rollcall agent reload');
}
