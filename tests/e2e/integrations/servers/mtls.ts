/** Uses integrations/typescript/identity.ts. `GET /` answers "ok". `GET /PORT` calls the daemon of web-7 on that port. */
import { get } from 'node:https';
import { flushCompileCache } from 'node:module';
import type { AddressInfo } from 'node:net';
import { Identity } from '../../../../integrations/typescript/identity.ts';

const identity = new Identity(process.argv[2] ?? '');
const agent = identity.createAgent(['/host/web-7/listener']);
const isAllowed = (id: string) => /^\/(service\/control-plane|host\/[^/]+\/caller)$/.test(id);
const server = identity.createServer(isAllowed, ({ url = '/' }, response) => {
  if (url === '/') response.end('ok');
  else
    get(`https://127.0.0.1:${url.slice(1)}`, { agent }, (answer) => answer.pipe(response)).on('error', () =>
      response.end('server refused'),
    );
});
// Node saves the cache only at a normal exit, and tests kill this process.
flushCompileCache();
server.listen(0, '127.0.0.1', () => console.log(String((server.address() as AddressInfo).port)));
