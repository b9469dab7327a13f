/** The entry point of the wrapper, which `launch.ts` starts for a daemon. */
import { constants } from 'node:os';
import { dirname } from 'node:path';
import { errorTable } from '@rollcall/core/errors';
import type { PortPlan, RunPlan } from '../plan.ts';
import type { WrapperError } from '../supervisor/state.ts';
import { STOP_SIGNALS } from '../supervisor/supervise.ts';
import type { Front } from './front/front.ts';
import { PLAN_VARIABLE, passOnFiles } from './launch.ts';
import { takePassedSocket } from './process/passed-sockets.ts';
import { adoptOrphans, exitAs, hasTerminal } from './process/process-tree.ts';
import { StopWitness } from './process/stop-witness.ts';
import { SystemdUnit } from './process/systemd-unit.ts';
import { onSignalNumbers, unblockSignals } from './system/libc.ts';
import { describeError, warn, warnAbout } from './system/log.ts';
import { tuneForForwarding } from './system/v8-flags.ts';
import { Wrapper } from './wrapper.ts';

/** Signals that cannot be caught, that are about the wrapper itself, or that it must not survive. */
const OWN = /^SIG(?:KILL|STOP|CHLD|PIPE|XFSZ|SEGV|BUS|FPE|ILL|TRAP|SYS)$/;
/** A terminal sends these to the wrapper and the program alike, and the shell waits until both have stopped. */
const JOB_CONTROL = /^SIG(?:TSTP|TTIN|TTOU|CONT)$/;
/** libc keeps 32 and 33 for itself. */
const REAL_TIME = Array.from({ length: 31 }, (_, at) => 34 + at);

function listForwarded(): NodeJS.Signals[] {
  const keepsJobControl = hasTerminal();
  const names = (Object.keys(constants.signals) as NodeJS.Signals[]).filter(
    (name) => !OWN.test(name) && !(keepsJobControl && JOB_CONTROL.test(name)),
  );
  // Some signals have two names.
  return [...new Map(names.map((name) => [constants.signals[name], name])).values()];
}

async function main(): Promise<void> {
  const plan = JSON.parse(process.env[PLAN_VARIABLE] ?? '') as RunPlan;
  delete process.env[PLAN_VARIABLE];
  tuneForForwarding();
  adoptOrphans();
  passOnFiles();
  const template =
    plan.template === undefined
      ? undefined
      : await (await import('./files/process-template.ts')).readTemplate(plan.template);
  const front = await createFront(plan);
  const forwarded = listForwarded();
  const unit = new SystemdUnit();
  const stops = forwarded.filter((name) => STOP_SIGNALS.includes(name) || unit.settings?.endings.includes(name));
  const others = forwarded.filter((name) => !stops.includes(name)).map((name) => constants.signals[name]);
  const witness = 'INVOCATION_ID' in process.env ? new StopWitness(stops, [...others, ...REAL_TIME]) : undefined;
  const wrapper = new Wrapper(plan, front, witness, template, unit);
  for (const signal of forwarded) process.on(signal, () => wrapper.forward(signal));
  onSignalNumbers(REAL_TIME, (signal) => wrapper.forward(signal));
  // An error in one request must not end the program, or close its port.
  process.on('uncaughtException', warnAbout);
  unblockSignals();
  const exit = await wrapper.run();
  if ('code' in exit) fail(exit);
  exitAs(exit);
}

/** Each is loaded only if it is needed, to save memory. */
async function createFront({ proxy, hold, secrets }: RunPlan): Promise<Front | undefined> {
  if (proxy === undefined) return hold && new (await import('./front/tcp-front.ts')).TcpFront(withPassedSockets(hold));
  return new (await import('./front/token-front.ts')).TokenFront(
    withPassedSockets(proxy),
    secrets[0]?.acceptPath && dirname(secrets[0].acceptPath),
  );
}

function withPassedSockets<Plan extends PortPlan>(plan: Plan): Plan {
  const ports = plan.ports.map((port) => ({ ...port, listen: { ...port.listen, fd: takePassedSocket(port.listen) } }));
  return { ...plan, ports };
}

function fail({ code, cause }: WrapperError): never {
  warn(code, cause);
  process.exit(errorTable[code].exit);
}

// No top-level await, because the single executable is bundled as CommonJS.
main().catch((thrown: unknown) => fail(describeError(thrown)));
