import { readAgentConfig } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { formatProxyRemoval } from './removed-service.ts';
import { plainStyle } from './style.ts';

it.each([
  [{}, '--header X-Node-Token'],
  [{ header: 'Authorization' }, '--header Authorization'],
  [{ basic_user: 'node' }, '--basic-user node'],
  [{ query_parameter: 'key' }, '--query-parameter key'],
])('keeps the place of the token and the exempt paths of a service with %j', (settings, flag) => {
  const entry = { name: 'api', secret: 'fleet', path: '/tokens/api', probe_url: 'http://127.0.0.1/', ...settings };
  const { tokenFiles } = readAgentConfig({ file: 'api.yaml', text: JSON.stringify({ token_files: [entry] }) }, {});
  const removed = {
    directory: '/proxy/api',
    tokenFile: tokenFiles?.[0],
    record: { proxy: 'nginx', exemptPaths: ['/up'] } as const,
    agentFlags: '',
  };
  expect(formatProxyRemoval(removed, { width: 80, style: plainStyle, nowMs: 0 })).toContain(
    `  rollcall run --secret VARIABLE=fleet ${flag} --exempt-path /up --listen ADDRESS --to NEW_PORT -- PROGRAM`,
  );
});
