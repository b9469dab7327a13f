/** How the process reacts to signals and to its output. Commands end with their reader, and daemons outlive it. */
import { setLoginScope } from '@rollcall/platforms/internal/login-scope';
import { areInterruptsHeld } from './interrupts.ts';

const LAST_OUTPUT_MS = 1_000;

export async function runProcess(process: NodeJS.Process, run: (args: string[]) => Promise<number>): Promise<void> {
  const args = process.argv.slice(2);
  const isDaemon = args.some((word, at) => (word === 'hub' || word === 'agent') && args[at + 1] === 'start');
  setLoginScope({ isCommand: !isDaemon });
  const streams = [process.stdout, process.stderr];
  // By default Node opens its debugger on this signal, and every local user could then read the keys in memory.
  process.on('SIGUSR1', () => undefined);
  // A reload request must not end a daemon that is still starting.
  if (isDaemon) process.on('SIGHUP', () => undefined);
  for (const stream of streams) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (isDaemon || areInterruptsHeld()) return;
      // `rollcall host list | head` closes the pipe early. That is not a failure of the command.
      if (error.code !== 'EPIPE' && error.code !== 'EIO') throw error;
      process.exit();
    });
  }
  process.exitCode = await run(args);
  // Output that nobody reads would keep a stopped daemon alive.
  if (isDaemon && streams.some((stream) => stream.writableLength > 0))
    setTimeout(() => process.exit(), LAST_OUTPUT_MS).unref();
}
