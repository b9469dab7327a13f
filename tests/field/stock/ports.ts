/** What `--listen` or `--hold` has done to a server, and what remains of it after `service remove`. */
import type { Host } from '../harness/hosts.ts';
import type { Row } from '../harness/site.ts';
import type { Operator } from './operator.ts';
import type { Program } from './program.ts';

export function hasFront({ port }: Program): boolean {
  return port !== undefined && !port.more?.includes('--to ');
}

/** The commands that start a server. */
export async function readUnit(web: Host, { unit, port }: Program): Promise<string> {
  return port === undefined ? '' : web.run(`systemctl cat ${unit} | grep ^ExecStart=`);
}

/** `before` is from `readUnit`. */
export async function judgePort(web: Host, program: Program, before: string): Promise<Row[]> {
  const { name, port } = program;
  if (port === undefined) return [];
  const command = await readUnit(web, program);
  const found = [
    ...((await succeeds(web, `systemctl is-active ${frontOf(program)}`)) ? ['a front'] : []),
    command === before ? 'its own command' : command.includes('rollcall run') ? 'a wrapper' : 'another command',
  ].join(' and ');
  const bound = hasFront(program) ? 'a front and its own command' : 'a wrapper';
  const rows: Row[] = [{ measure: `${name}: has`, result: found, bound, isMet: found === bound }];
  if (port.otherSocket === undefined) return rows;
  const isMet = await succeeds(web, port.otherSocket);
  return [...rows, { measure: `${name}: its other socket answers`, result: isMet ? 'yes' : 'no', isMet }];
}

/** A restart would load the new value, and so hide a rotation that had not. */
export async function removeFront(web: Host, program: Program, operator: Operator): Promise<Row> {
  const readRun = (): Promise<string> => web.run(`systemctl show -P InvocationID ${program.unit}`);
  const run = await readRun();
  await operator.disconnect();
  const left =
    await web.run(`find /etc/systemd/system /etc/rollcall /run /sys/fs/bpf -ignore_readdir_race -maxdepth 2 \\
    -name '${frontOf(program)}*' -o -path '*/${program.unit}.d/rollcall*'`);
  const faults = [...((await readRun()) === run ? [] : ['a restart']), ...left.split('\n').filter(Boolean)];
  return {
    measure: `${program.name}: removal`,
    result: faults.join(', ') || 'clean',
    bound: 'no restart, and nothing left',
    isMet: faults.length === 0,
  };
}

function frontOf({ unit = '' }: Program): string {
  return `rollcall-front-${unit.replace(/\.service$/, '')}`;
}

function succeeds(web: Host, script: string): Promise<boolean> {
  return web.run(script).then(
    () => true,
    () => false,
  );
}
