/** A process that runs one command after another, through the same entry function and adapters as `rollcall`. */
import { flushCompileCache } from 'node:module';
import { setLoginScope } from '@rollcall/platforms/internal/login-scope';
import { createNodeIo } from '../../../../packages/cli/src/adapters/node-io.ts';
import { runProgram } from '../../../../packages/cli/src/program.ts';
import type { Command, Outcome } from './pool.ts';

const umask = process.umask();
setLoginScope({ isCommand: true });

async function run({ args, env }: Command): Promise<Outcome> {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, env);
  // `hub init` changes it.
  process.umask(umask);

  const io = createNodeIo(process, {
    '@rollcall/hub': () => import('@rollcall/hub'),
    '@rollcall/agent': () => import('@rollcall/agent'),
  });
  const [stdout, stderr]: [string[], string[]] = [[], []];
  const into = (texts: string[]) => ({ ...io.stdout, write: (text: string) => void texts.push(text) });
  const code = await runProgram(args, { ...io, stdout: into(stdout), stderr: into(stderr), isOutputCombined: false });
  return { code, stdout: stdout.join(''), stderr: stderr.join('') };
}

// Node saves the cache only at a normal exit, and the pool kills its runners.
flushCompileCache();
process.on('message', (command: Command) => void run(command).then((outcome) => process.send?.(outcome)));
process.on('disconnect', () => process.exit());
