/** Asks systemd whether a restarted unit has stayed up, and how it ended if not. */
import type { Clock } from '@rollcall/core/ports';
import { readCommand } from '@rollcall/platforms/internal/run-command';
import type { Processes } from './ports.ts';
import { type Failure, SYSTEM_PATH, SYSTEMCTL } from './reload-program.ts';

/** For `Type=simple`, `systemctl restart` succeeds as soon as the process exists, even if it exits a second later. */
export const UNIT_STAYS_UP_MS = 5_000;

interface UnitPorts {
  readonly clock: Clock;
  readonly processes: Processes;
}

/** The lines `NAME=value` that systemd's tools print. */
type Fields = Readonly<Record<string, string | undefined>>;

const PROPERTIES = 'Type,ActiveState,InvocationID,ConditionResult,Result,ExecMainCode,ExecMainStatus';
const RUNNING: ReadonlySet<string | undefined> = new Set(['active', 'reloading', 'refreshing']);
/** The values of `ExecMainCode`, with the journal's words for them. */
const EXIT_CODES: Fields = { 1: 'exited', 2: 'killed', 3: 'dumped' };

/** Call this after `systemctl restart` has succeeded. A stopping agent waits too, or it would repeat the restart. */
export async function watchUnit(ports: UnitPorts, unit: string): Promise<Failure | undefined> {
  const first = await show(ports, unit);
  if (first !== undefined && !hasDaemon(first)) return undefined;
  let last = first;
  if (RUNNING.has(first?.['ActiveState'])) {
    await ports.clock.sleep(UNIT_STAYS_UP_MS, new AbortController().signal);
    last = await show(ports, unit);
  }
  if (first === undefined || last === undefined) return failure(`systemctl cannot show the state of ${unit}`);
  if (RUNNING.has(last['ActiveState']) && last['InvocationID'] === first['InvocationID']) return undefined;
  return failure(`${unit} ${(await findExit(ports, last, first)) ?? 'did not stay up'}`);
}

/** Explains why `systemctl restart` has failed, whose own exit status says nothing about the program. */
export async function explainFailedStart(ports: UnitPorts, unit: string): Promise<Failure | undefined> {
  const shown = await show(ports, unit);
  // Without a failure of the unit, systemd has refused the request, and any exit status is from an earlier run.
  if (shown?.['Result'] === undefined || shown['Result'] === 'success') return undefined;
  const exit = await findExit(ports, shown, shown);
  return failure(`${unit} did not start (${shown['Result']})${exit === undefined ? '' : `, and ${exit}`}`);
}

/** Targets and sockets have no `Type`, a oneshot service has finished, and an unmet condition skips the start. */
function hasDaemon({ Type, ActiveState, ConditionResult }: Fields): boolean {
  return Type !== undefined && Type !== 'oneshot' && !(ActiveState === 'inactive' && ConditionResult === 'no');
}

/** With `Restart=`, systemd forgets the exit status at the next start. The journal still has that of the `started` run. */
async function findExit(ports: UnitPorts, now: Fields, started: Fields): Promise<string | undefined> {
  const shown = describeExit(EXIT_CODES[now['ExecMainCode'] ?? ''], now['ExecMainStatus']);
  if (shown !== undefined || !started['InvocationID']) return shown;
  const format = ['--no-pager', '--lines=1', '--output=export', '--output-fields=EXIT_CODE,EXIT_STATUS'];
  const matches = [`INVOCATION_ID=${started['InvocationID']}`, 'COMMAND=ExecStart'];
  const logged = await readFields(ports, ['/usr/bin/journalctl', ...format, ...matches]);
  return describeExit(logged?.['EXIT_CODE'], logged?.['EXIT_STATUS']);
}

function describeExit(code: string | undefined, status: string | undefined): string | undefined {
  if (code === undefined || status === undefined) return undefined;
  return code === 'exited' ? `exited with status ${status}` : `was killed by signal ${status}`;
}

function failure(cause: string): Failure {
  return { problem: 'token_file_reload_failed', cause: `restart_unit: ${cause}` };
}

function show(ports: UnitPorts, unit: string): Promise<Fields | undefined> {
  return readFields(ports, [...SYSTEMCTL, 'show', `--property=${PROPERTIES}`, '--', unit]);
}

async function readFields({ processes }: UnitPorts, command: readonly string[]): Promise<Fields | undefined> {
  const options = { environment: { PATH: SYSTEM_PATH }, timeoutMs: 30_000, maxBytes: 16_384 };
  const { output, failure: failed } = await readCommand((...given) => processes.run(...given), command, options);
  if (failed !== undefined) return undefined;
  return Object.fromEntries([...output.toString().matchAll(/^(\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]));
}
