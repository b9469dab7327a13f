/** What a unit's processes get and have, to compare a rotation with `systemctl restart` or `reload` before the unit was connected. */
import { randomUUID } from 'node:crypto';
import type { Host } from '../harness/hosts.ts';
import type { Program } from './program.ts';

export interface Conduct {
  /** Those that the main process got from others. */
  readonly signals: string;
  readonly children: string;
  readonly sockets: string;
  readonly limits: string;
  readonly logName: string;
}

const listOf = (items: readonly string[]): string => [...new Set(items)].sort().join(', ');

/** `act` may restart the unit, and must leave it serving. */
export async function watchUnit(web: Host, program: Program, act: () => Promise<unknown>): Promise<Conduct> {
  const [main] = await listProcesses(web, program);
  const trace = `/run/${randomUUID()}`;
  // A program that waits for signals, instead of handling them, shows them only in that system call.
  if (main !== undefined)
    await web.run(`strace -f -e trace=rt_sigtimedwait -o ${trace} -p ${main.pid} > /dev/null 2> ${trace}.log &
      echo $! > ${trace}.pid; timeout 60 sh -c 'until grep -q attached ${trace}.log; do sleep 0.1; done'`);
  const threads = main === undefined ? [] : (await web.run(`ls /proc/${main.pid}/task`)).split('\n');
  await act();
  const traced = main && (await web.run(`pkill -F ${trace}.pid -x strace || true; cat ${trace}`));
  const signals = [...(traced ?? '').matchAll(/^(\d+) .*si_signo=(\w+), si_code=SI_(?:USER|QUEUE), si_pid=(\d+)/gm)]
    .filter(([, thread = '', , sender]) => threads.includes(thread) && sender !== main?.pid)
    // systemd sends SIGCONT after its stop signal, when the process may have ended already.
    .flatMap(([, , signal = '']) => (['SIGCONT', 'SIGPIPE'].includes(signal) ? [] : signal));
  return { signals: listOf(signals), ...(await describeUnit(web, program)) };
}

/** Describes each part that differs. */
export function compare(seen: Conduct, control: Conduct): string[] {
  return (Object.keys(control) as (keyof Conduct)[])
    .filter((part) => seen[part] !== control[part])
    .map((part) => `${part}: ${seen[part] || 'none'} instead of ${control[part] || 'none'}`);
}

async function describeUnit(web: Host, program: Program): Promise<Omit<Conduct, 'signals'>> {
  const processes = await listProcesses(web, program);
  const [main, ...children] = processes;
  const listeners = (await web.run('ss -Hlnptuxw')).split('\n');
  const sockets = listeners
    .filter((line) => processes.some(({ pid }) => line.includes(`pid=${pid},`)))
    .map((line) => line.split(/\s+/))
    // Some programs pick a port at random for their own queries, or name a socket after a process.
    .map(([kind, , , , address = '']) => `${kind} ${kind === 'udp' ? address.replace(/:\d{5}$/, ':*') : address}`)
    .map((socket) => socket.replace(/\.sock\.\d+(?:\.tmp)?$/, '.sock'));
  const show = (property: string): Promise<string> => web.run(`systemctl show -P ${property} ${program.unit}`);
  return {
    children: `${main?.name ?? 'no process'} with ${listOf(children.map(({ name }) => name)) || 'none'}`,
    sockets: listOf(sockets),
    limits: main === undefined ? '' : (await web.run(`cat /proc/${main.pid}/limits`)).replaceAll(/\s+/g, ' '),
    // Without the setting, systemd names the log after the file that it starts.
    logName: (await show('SyslogIdentifier')) || (/path=\S*\/(\S+)/.exec(await show('ExecStart'))?.[1] ?? ''),
  };
}

/** The main process comes first. A unit of an init script has none, so there it is the oldest. */
async function listProcesses(web: Host, { unit, transient }: Program): Promise<{ pid: string; name: string }[]> {
  const main = await web.run(`systemctl show -P MainPID ${unit}`);
  const lines = (await web.run('ps -eo unit:99=,pid=,stat=,user:32=,comm= --sort=start_time,pid')).split('\n');
  return lines
    .map((line) => line.trim().split(/\s+/))
    .filter(([of, , state]) => of === unit && !state?.startsWith('Z'))
    .map(([, pid = '', , user, ...name]) => ({ pid, name: `${name.join(' ')} of ${user}` }))
    .filter(({ name }) => !transient?.test(name))
    .toSorted((a, b) => Number(b.pid === main) - Number(a.pid === main));
}
