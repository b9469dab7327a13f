/**
 * A command spends most of its processor time on starting Node and loading code. So plain operator commands run in processes
 * that have done both already. With `ROLLCALL_SWEEP=all`, and outside Vitest, each command gets its own process.
 */
import { channel } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { childEnvironment } from '../child.ts';
import type { Recorder } from '../recorder.ts';
import { sweepsAll } from '../sweep.ts';
import { sleep } from '../wait-until.ts';
import type { Command, Outcome } from './pool.ts';

const socketPath = sweepsAll ? undefined : process.env['WARM_COMMANDS_SOCKET'];

const PLAIN =
  /^(?:status|host|pool|pin|identity|auth-method|secret|rotation|authority|hub-key|operator|audit|apply|export|hub (?:init|add-replica|status|readiness|accept-\w+)) /;
/** Standard input, daemons, and clients of a KMS or store, whose sessions last as long as the process. */
const NEEDS_PROCESS = / (?:- |\/dev\/|--start|--kms|--store|--repo)/;
/** Node reads these only when it starts. */
const READ_AT_START = /^(?:NODE_|SSL_|UV_|LD_|TZ$)/;
/** About the time that a process needs to start, so that a test has the same pace in both modes. */
const START_MS = 200;

export function canRunWarm({ args, env }: Command): boolean {
  const line = `${args.join(' ')} `;
  if (socketPath === undefined || Object.keys(env).some((name) => READ_AT_START.test(name))) return false;
  return PLAIN.test(line) && !NEEDS_PROCESS.test(line);
}

export async function runWarm(name: string, { args, env }: Command, recorder: Recorder): Promise<Outcome> {
  await sleep(START_MS);
  const sent = request({ socketPath, method: 'POST', agent: false });
  sent.end(JSON.stringify({ args, env: childEnvironment({ ...metadataStandIns(), ...env }) }));
  const [response] = (await once(sent, 'response').catch((error: unknown) => {
    // Without a `cause`, because `waitUntil` would retry a lost connection.
    throw new Error(`The runner of \`${name}\` has failed: ${String(error)}`);
  })) as [IncomingMessage];
  const outcome = (await json(response)) as Outcome;
  recorder.keep('arguments', name, Buffer.from(args.join('\0')));
  for (const stream of ['stdout', 'stderr'] as const) {
    recorder.keep(stream, name, Buffer.from(outcome[stream]));
    channel('rollcall:log').publish(outcome[stream]);
  }
  return outcome;
}

/** `scripts/testing/no-metadata.ts` gives these to the children of a test, and a runner is not one of them. */
function metadataStandIns(): Record<string, string> {
  const names = ['AWS_EC2_METADATA_SERVICE_ENDPOINT', 'AZURE_POD_IDENTITY_AUTHORITY_HOST', 'GCE_METADATA_HOST'];
  return Object.fromEntries(names.map((name) => [name, process.env[name] ?? '']));
}
