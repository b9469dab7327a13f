#!/usr/bin/env node
/** Writes the generated documents: `npm run docs`. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createServer } from 'vite';

const root = join(import.meta.dirname, '..');

// Loads source files, so that a stale build cannot produce stale documents. It opens no port.
const vite = await createServer({
  root,
  configFile: false,
  logLevel: 'error',
  server: { middlewareMode: true, ws: false, watch: null },
  optimizeDeps: { noDiscovery: true },
  ssr: { noExternal: [/^@rollcall\//], resolve: { conditions: ['rollcall-source'] } },
});
const load = (path) => vite.ssrLoadModule(join(root, path));

const { errorTable } = await load('packages/core/src/errors.ts');
const { errorSources, renderErrors } = await load('scripts/render-errors.ts');
const errorSource = errorSources.map((path) => readFileSync(join(root, path), 'utf8')).join('');
writeFileSync(join(root, 'docs/reference/errors.md'), renderErrors(errorTable, errorSource));

const { agentMetricTable, metricTable } = await load('packages/protocol/src/monitoring/metrics.ts');
const { renderMetrics } = await load('scripts/render-metrics.ts');
writeFileSync(join(root, 'docs/reference/metrics.md'), renderMetrics({ ...metricTable, ...agentMetricTable }));

const { createAgentOpenApi, createOpenApi } = await load('packages/protocol/src/openapi.ts');
writeFileSync(join(root, 'docs/reference/openapi.json'), JSON.stringify(createOpenApi()));
writeFileSync(join(root, 'docs/reference/agent-openapi.json'), JSON.stringify(createAgentOpenApi()));
const { renderFleetSchema } = await load('packages/protocol/src/fleet-file/schema.ts');
writeFileSync(join(root, 'deploy/fleet.schema.json'), renderFleetSchema());
execFileSync(
  join(root, 'node_modules', '.bin', 'biome'),
  ['format', '--write', 'docs/reference', 'deploy/fleet.schema.json'],
  { cwd: root },
);

const { agentExampleOptions, hubExampleOptions, renderConfigExample } = await load(
  'packages/protocol/src/config/config-example.ts',
);
const { hubConfigTable } = await load('packages/protocol/src/config/hub-config.ts');
const { agentConfigTable } = await load('packages/protocol/src/config/agent-config.ts');
writeFileSync(join(root, 'deploy', 'hub.example.yaml'), renderConfigExample(hubConfigTable, hubExampleOptions));
writeFileSync(join(root, 'deploy', 'agent.example.yaml'), renderConfigExample(agentConfigTable, agentExampleOptions));

const { renderConfiguration } = await load('scripts/render-configuration.ts');
writeFileSync(join(root, 'docs/reference/configuration.md'), renderConfiguration(hubConfigTable, agentConfigTable));

const { renderCapabilities } = await load('scripts/render-capabilities.ts');
writeFileSync(join(root, 'docs/reference/credentials.md'), renderCapabilities());

const { renderSettlingRules } = await load('scripts/render-settling-rules.ts');
const callersPage = join(root, 'docs/concepts/callers.md');
writeFileSync(callersPage, renderSettlingRules(readFileSync(callersPage, 'utf8')));

const { renderCommands } = await load('packages/cli/src/reference/reference.ts');
writeFileSync(join(root, 'docs/reference/commands.md'), await renderCommands());

await vite.close();
