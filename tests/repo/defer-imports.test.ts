import { compileFunction } from 'node:vm';
import { expect, it } from 'vitest';
import { deferImports } from '../../scripts/package/defer-imports.ts';

/** Runs the code after an import of `lib`, with a loader that defers whenever it may. */
function run(code: string) {
  const real = Object.assign(() => 'called', { value: 1 });
  const loads: string[] = [];
  const load = (id: string, replace?: (loaded: object) => object): object => {
    if (replace) return new Proxy({}, { get: (_, name) => Reflect.get(replace(load(id)), name) });
    loads.push(id);
    return real;
  };
  const result = compileFunction(deferImports(`const lib = require("./lib.js");\n${code}`), ['require'])(load);
  return { result, loads, value: real.value };
}

it('loads nothing until a member is read, and then only once', () => {
  expect(run('const later = () => lib.value;')).toMatchObject({ loads: [] });
  expect(run('return lib.value + lib.value;')).toMatchObject({ result: 2, loads: ['./lib.js'] });
});

it.each([
  ['return lib();', { result: 'called' }],
  ['return { ...lib };', { result: { value: 1 } }],
  ['lib.value = 2;', { value: 2 }],
])('gives `%s` the module itself', (code, expected) => {
  expect(run(code)).toMatchObject(expected);
});
