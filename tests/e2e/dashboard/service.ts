/** A service that checks the shared token with the library: node service.ts PORT TOKEN_DIRECTORY */
import { createServer } from 'node:http';
import { Rollcall } from '../../../integrations/typescript/rollcall.ts';

const [port, directory = ''] = process.argv.slice(2);
const rollcall = new Rollcall(directory);
createServer((request, response) => rollcall.middleware(request, response, () => response.end())).listen(
  Number(port),
  '127.0.0.1',
);
