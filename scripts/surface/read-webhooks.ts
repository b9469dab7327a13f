/** Reads the type of `data` wherever the hub builds an event. Some events take days to provoke in a running hub. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import type { Node } from 'typescript/unstable/ast';
import {
  isIdentifier,
  isObjectLiteralExpression,
  isPropertyAssignment,
  isStringLiteral,
} from 'typescript/unstable/ast/is';
import { withTypes } from './read-types.ts';
import { type Structure, type Surface, union } from './shape.ts';

export function readWebhooks(root: string): Surface {
  const files = globSync('packages/hub/src/monitoring/webhook/*.ts', { cwd: root })
    .filter((file) => !/\.(?:test|fixture)\.ts$/.test(file))
    .map((file) => join(root, file));
  if (files.length === 0) return {};
  return withTypes(root, files, ({ program, checker }, reader) => {
    const visit = (node: Node): void => {
      const type = textOf(propertyOf(node, 'type'));
      if (type !== undefined) {
        const entry = ['webhook', type, textOf(propertyOf(propertyOf(node, 'data'), 'reason'))].join(' ').trim();
        const data = (reader.shapeOf(checker.getTypeAtLocation(node)) as Structure).fields?.['data'];
        reader.surface[entry] = union([reader.surface[entry] ?? [], data ?? []].flat());
      }
      node.forEachChild(visit);
    };
    for (const file of files) program.getSourceFile(file)?.forEachChild(visit);
  });
}

function propertyOf(node: Node | undefined, key: string): Node | undefined {
  if (node === undefined || !isObjectLiteralExpression(node)) return undefined;
  return [...node.properties].filter(isPropertyAssignment).find(({ name }) => isIdentifier(name) && name.text === key)
    ?.initializer;
}

function textOf(node: Node | undefined): string | undefined {
  return node !== undefined && isStringLiteral(node) ? node.text : undefined;
}
