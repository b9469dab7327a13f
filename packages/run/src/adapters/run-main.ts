/** The entry point of the wrapper, which `launch.ts` starts for a daemon. */
import { constants } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { RunPlan } from '../plan.ts';
import { PLAN_VARIABLE, passOnFiles } from './launch.ts';
import { adoptOrphans, exitAs, hasTerminal } from './process/process-tree.ts';
import { Supervisor, warn } from './supervisor.ts';
import { unblockSignals } from './system/libc.ts';

/** Signals that cannot be caught, that are about the wrapper itself, or that it must not survive. */
const OWN = /^SIG(?:KILL|STOP|CHLD|PIPE|XFSZ|SEGV|BUS|FPE|ILL|TRAP|SYS)$/;
/** A terminal sends these to the wrapper and the program alike, and the shell waits until both have stopped. */
const JOB_CONTROL = /^SIG(?:TSTP|TTIN|TTOU|CONT)$/;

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
  // Optimizing undici's parser would cost about 30 MB.
  setFlagsFromString('--liftoff-only');
  adoptOrphans();
  passOnFiles();
  const isMounted = plan.secrets[0]?.acceptPath !== undefined;
  const proxy = plan.proxy && new (await import('./front/proxy.ts')).TokenProxy(plan.proxy, isMounted);
  const supervisor = new Supervisor(plan, proxy);
  for (const signal of listForwarded()) process.on(signal, () => supervisor.forward(signal));
  unblockSignals();
  exitAs(await supervisor.run());
}

// No top-level await, because the single executable is bundled as CommonJS.
main().catch((thrown: unknown) => {
  // The message of another error could contain a token.
  const { code, details } = isRollcallError(thrown)
    ? thrown
    : new RollcallError('internal', { cause: (thrown as NodeJS.ErrnoException).code ?? (thrown as Error).name });
  warn(code, Object.values(details).join(', '));
  process.exit(errorTable[code].exit);
});
