import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAgentOpenApi, createOpenApi, nothing, type Route, routes } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { root } from './source-tree.ts';

const document = JSON.parse(readFileSync(join(root, 'docs/reference/openapi.json'), 'utf8')) as Described;
const hubRoutes = Object.entries(routes as Readonly<Record<string, Route>>).filter(
  ([, { listener }]) => listener !== 'agent',
);

describe('docs/reference/openapi.json', () => {
  it('is up to date (fix: npm run docs)', () => {
    expect(document).toEqual(asJson(createOpenApi()));
  });

  it('has exactly the routes of the hub', () => {
    const described = Object.entries(document.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, { operationId }]) => `${operationId} ${method} ${path}`),
    );
    const registered = hubRoutes.map(
      ([name, { method, path }]) => `${name} ${method.toLowerCase()} ${path.replaceAll(/:([a-z]+)/g, '{$1}')}`,
    );
    expect(described.toSorted()).toEqual(registered.toSorted());
    expect(described).toContain('openApi get /v1/openapi.json');
  });

  it.each(hubRoutes)('%s requires the body and credential of its route', (name, { auth, body }) => {
    const operation = Object.values(document.paths)
      .flatMap((methods) => Object.values(methods))
      .find(({ operationId }) => operationId === name);
    expect(operation?.requestBody !== undefined).toBe(body !== nothing);
    const isFree = ['open', 'public', 'self-proving'].includes(auth);
    expect(operation?.security).toHaveLength(isFree ? 0 : auth === 'host' || auth === 'session' ? 1 : 2);
  });

  it('is standard JSON Schema without custom keywords or broken references', () => {
    const nodes = [...walk(document)];
    expect(nodes.filter(({ kind, type }) => typeof kind === 'string' || type === 'undefined')).toEqual([]);
    const references = nodes.flatMap(({ $ref }) => (typeof $ref === 'string' ? [$ref] : []));
    expect(references.length).toBeGreaterThan(10);
    const names = Object.keys(document.components.schemas).map((name) => `#/components/schemas/${name}`);
    expect([...new Set(references)].filter((reference) => !names.includes(reference))).toEqual([]);
  });

  it('detects an added, removed or changed route', () => {
    const { version, health } = routes;
    const page = asJson(createOpenApi({ version }));
    expect(Object.keys((page as Described).paths)).toEqual(['/version']);
    expect(asJson(createOpenApi({ version, health }))).not.toEqual(page);
    expect(asJson(createOpenApi({ version: { ...version, summary: 'Another' } }))).not.toEqual(page);
  });
});

describe('docs/reference/agent-openapi.json', () => {
  const agent: unknown = JSON.parse(readFileSync(join(root, 'docs/reference/agent-openapi.json'), 'utf8'));

  it('is up to date (fix: npm run docs)', () => {
    expect(agent).toEqual(asJson(createAgentOpenApi()));
  });

  it('refers to no schema of the hub’s document', () => {
    const references = [...walk(agent)].flatMap(({ $ref }) => $ref ?? []);
    expect(new Set(references)).toEqual(new Set(['#/components/schemas/Problem']));
  });
});

interface Described {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, unknown>> };
}

interface Operation {
  readonly operationId: string;
  readonly security: readonly unknown[];
  readonly requestBody?: unknown;
}

function asJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}

function* walk(value: unknown): Generator<Readonly<Record<string, unknown>>> {
  if (typeof value !== 'object' || value === null) return;
  if (!Array.isArray(value)) yield value as Readonly<Record<string, unknown>>;
  for (const item of Object.values(value)) yield* walk(item);
}
