/**
 * A service with the TypeScript library. It checks the shared token on incoming requests and sends it to
 * its peers. Comments mark the lines that add the Rollcall check.
 *
 *     node with-library.ts NAME PORT TOKEN_DIRECTORY PEER_PORT…
 */
import { createServer } from 'node:http';
import { Rollcall } from '../../../integrations/typescript/rollcall.ts'; // Rollcall

const [name = '', port, tokenDirectory = '', ...peers] = process.argv.slice(2);
const CALL_EVERY_MS = 250;

const rollcall = new Rollcall(tokenDirectory); // Rollcall, instead of process.env.NODE_TOKEN
const sent = { accepted: 0, refused: 0 };

createServer((request, response) => {
  // The request counters need no token.
  if (request.url === '/counts') response.end(JSON.stringify(sent));
  else rollcall.middleware(request, response, () => response.end('{"status":"ok"}\n')); // Rollcall
}).listen(Number(port), '127.0.0.1');

setInterval(() => {
  for (const peer of peers) void call(peer);
}, CALL_EVERY_MS);

async function call(peer: string): Promise<void> {
  const headers = { 'X-Node-Token': rollcall.tokenToSend(), 'User-Agent': `${name}/1` };
  const response = await fetch(`http://127.0.0.1:${peer}/nodes`, { headers }).catch(() => undefined);
  if (response === undefined) return; // The peer has not started yet.
  await response.text();
  sent[response.ok ? 'accepted' : 'refused'] += 1;
}
