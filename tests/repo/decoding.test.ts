import { expect, it } from 'vitest';
import { isShipped, repositoryFiles } from './source-tree.ts';

const DECODER = /^packages\/core\/src\/(?:decode|json)\.ts$/;
const IMPORTS_READER = /import \{[^}]*\bread[A-Z][^}]*\} from '[^']*\/json(?:\.ts)?'/;
const DEFINES_OBJECT_TEST = /\b(?:function|const) is(?:Object|Record)\b/;

function decodesByHand(text: string): boolean {
  return IMPORTS_READER.test(text) || DEFINES_OBJECT_TEST.test(text);
}

it('reads the fields of JSON with core/decode.ts', () => {
  const sources = repositoryFiles().filter(({ path }) => isShipped(path) && !DECODER.test(path));
  expect(sources.filter(({ text }) => decodesByHand(text)).map(({ path }) => path)).toEqual([]);
});

it.each([
  ["import { parseJson, readText } from '../json.ts';", true],
  ["import {\n  readMember,\n} from '@rollcall/core/json';", true],
  ['function isRecord(value: unknown) {}', true],
  ["import { readText } from './files.ts';\nimport { parseJson } from '../json.ts';", false],
  ['const isRecorded = decode.isObject(value);', false],
])('judges %j', (text, isReported) => {
  expect(decodesByHand(text)).toBe(isReported);
});
