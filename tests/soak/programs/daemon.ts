/** A daemon that knows nothing of Rollcall. It reads both secrets at its start, and uses both for each request. */
import { createServer } from 'node:http';
import { callService, openPool, query } from './requests.ts';

const [port = '', address = '', nginx = ''] = process.argv.slice(2);
const { NODE_TOKEN: token = '', DATABASE_URL: login = '' } = process.env;
const caller = { name: 'daemon/1', address };
const pool = openPool(caller, login);

async function answer(sent: unknown): Promise<number> {
  if (sent !== token) return 401;
  const outcomes = await Promise.all([callService(caller, nginx, token), query(caller, pool)]);
  const failure = outcomes.find(({ result }) => result !== 'served');
  if (failure === undefined) return 200;
  console.error(failure.detail);
  return failure.result === 'refused' ? 403 : 502;
}

const server = createServer(({ url, headers }, response) => {
  if (url !== '/relay') response.writeHead(headers['x-node-token'] === token ? 200 : 401).end();
  else void answer(headers['x-node-token']).then((status) => response.writeHead(status).end());
});
server.listen(Number(port), '127.0.0.1', () => console.log(`ready ${process.pid} ${Date.now()}`));
process.once('SIGTERM', () => {
  console.log(`stopping ${process.pid} ${Date.now()}`);
  server.close(() => void pool.end());
});
