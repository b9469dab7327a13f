/** The server of one contender: an agent with one service (`agent`), or a plain server that hashes the token (`bare`). */
import { hash } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServices, openServiceSockets } from '@rollcall/agent';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog } from '@rollcall/protocol/adapters/log';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { freePort } from '../free-port.ts';
import { answerParent } from '../heartbeat/process.ts';

const [contender = '', token = ''] = process.argv.slice(2);

async function startBare(): Promise<number> {
  const server = createServer((request, response) => {
    hash('sha256', String(request.headers['x-node-token']));
    response.end('ok');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

async function startAgent(): Promise<number> {
  const port = await freePort();
  let onOpen = () => {};
  const opened = new Promise<void>((resolve) => {
    onOpen = resolve;
  });
  const accounts = { userId: async () => undefined, groupId: async () => undefined };
  const service = {
    probeUrl: 'http://127.0.0.1:1/',
    header: 'X-Node-Token',
    trustedProxies: [],
    socket: join(mkdtempSync(join(tmpdir(), 'rollcall-check-')), 'api.sock'),
    listen: `127.0.0.1:${port}`,
  };
  const ports = { clock: createSystemClock(), log: createLog('silent') };
  const services = createServices(
    {
      ...ports,
      random: systemRandom,
      logFiles: { open: async () => undefined, rotated: async () => [] },
      ask: async () => 'refused',
      open: async (...of) => {
        const sockets = await openServiceSockets({ ...ports, accounts }, ...of);
        onOpen();
        return sockets;
      },
      verifyHost: async () => false,
      store: async () => undefined,
    },
    [{ name: 'api', path: '/nowhere', secret: 'api', mode: 0o640, variable: 'NODE_TOKEN', service }],
    undefined,
  );
  const accept = [{ version: 1, value: new SecretBytes('token', utf8(token)) }];
  services.hold(new Map([['api', { secret: 'api', epoch: 1, revision: 1, send: 1, accept, issuedAt: '' }]]));
  void services.run(new AbortController().signal);
  await opened;
  return port;
}

const port = await (contender === 'agent' ? startAgent() : startBare());
const answers = { started: () => ({ port }) };
export type CheckServerAnswers = typeof answers;
answerParent(answers);
