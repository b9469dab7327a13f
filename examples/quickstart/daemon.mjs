/**
 * A stand-in for your control plane or host daemon, which knows nothing of Rollcall. It reads one token when it starts,
 * checks it on incoming requests, sends it to its peers, and logs their answers.
 *
 *     node daemon.mjs NAME PORT PEER_PORT…
 */
import { createServer, get } from 'node:http';

const [name, port, ...peers] = process.argv.slice(2);
const token = process.env.NODE_TOKEN;

const server = createServer((request, response) => {
  response.writeHead(request.headers['x-node-token'] === token ? 200 : 401).end();
}).listen(port, '127.0.0.1');

const calling = setInterval(() => {
  for (const peer of peers) {
    get(`http://127.0.0.1:${peer}/nodes`, { headers: { 'X-Node-Token': token, 'User-Agent': `${name}/1` } })
      .on('response', (response) => process.stdout.write(`answer ${response.resume().statusCode}\n`))
      .on('error', (error) => process.stdout.write(`answer ${error.code}\n`));
  }
}, 250);

process.once('SIGTERM', () => {
  clearInterval(calling);
  server.close();
});
