/** Runs the conformance table against real servers in each language, with a fake agent. */
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import type { World } from './cases.ts';
import { FakeAgent } from './fake-agent.ts';
import { findServices, type Running, type Service, startService } from './services.ts';

const services = await findServices();
for (const { name, missing } of services) if (missing !== undefined) console.warn(`${name} is not tested: ${missing}`);

for (const service of services) {
  // Skipped if the language of the service is not installed.
  describe.skipIf(service.missing !== undefined)(service.name, { concurrent: true }, () => {
    it.each(Object.entries(service.cases))('%s', (_, run) => withService(service, run));
  });
}

async function withService(service: Service, run: (world: World) => Promise<void>): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-service-'));
  const agent = new FakeAgent(dir);
  await agent.start();
  let running: Running | undefined;
  const ask: World['ask'] = (headers, path = '/') => get(running?.port ?? 0, path, headers);
  try {
    await run({
      agent,
      start: async () => {
        running = await startService(service, agent.directory);
      },
      ask,
      port: () => running?.port ?? 0,
      send: (token, userAgent = 'test/1') => ask(['X-Node-Token', token, 'User-Agent', userAgent]),
      stderr: () => running?.stderr() ?? '',
    });
  } finally {
    await running?.stop();
    await agent.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

function get(port: number, path: string, headers: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const all = ['Host', 'service', 'Connection', 'close', ...headers];
    const sent = request({ port, host: '127.0.0.1', path, agent: false, headers: all }, (answer) => {
      let body = '';
      answer.on('data', (chunk: Buffer) => {
        body += chunk;
      });
      answer.once('end', () => {
        const { statusCode } = answer;
        resolve(statusCode === 200 ? body : `${statusCode} ${answer.headers['content-type']} ${body}`);
      });
    });
    sent.once('error', reject).end();
  });
}
