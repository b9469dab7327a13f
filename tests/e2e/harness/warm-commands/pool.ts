/** Hands each command that arrives on a socket to an idle `runner.ts`. All test files of a run share the runners. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';

export interface Command {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Resolves with the function that stops the pool. */
export async function startPool(socket: string): Promise<() => void> {
  const idle: ChildProcess[] = [];

  const perform = (command: Command, response: ServerResponse): void => {
    const runner = idle.pop() ?? startRunner();
    // If the runner crashes, the test fails. If the test ends first, so does its command.
    const abort = (): void => {
      runner.removeAllListeners('message').kill('SIGKILL');
      response.destroy();
    };
    response.once('close', abort);
    runner.once('exit', abort).once('message', (outcome) => {
      response.off('close', abort).end(JSON.stringify(outcome));
      idle.push(runner.off('exit', abort));
    });
    runner.send(command, (error) => error && abort());
  };

  const server = createServer((request, response) => {
    json(request).then(
      (command) => perform(command as Command, response),
      () => response.destroy(),
    );
  });
  await once(server.listen(socket), 'listening');
  return () => {
    server.close().closeAllConnections();
    for (const runner of idle) runner.kill('SIGKILL');
  };
}

function startRunner(): ChildProcess {
  return fork(join(import.meta.dirname, 'runner.ts'), {
    execArgv: ['--conditions=rollcall-source'],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
}
