/** Import rules. Each package is installed from its manifest, so the manifest must list exactly what the package imports. */
import { isBuiltin } from 'node:module';
import { posix } from 'node:path';
import { isShipped, isTest, type Manifest, type SourceFile } from './source-tree.ts';
import { importedSpecifiers, parseModule } from './syntax.ts';

/** The Node modules that core may import, for their pure functions and types. */
const CORE_BUILTINS: ReadonlySet<string> = new Set([
  'node:assert/strict',
  'node:buffer',
  'node:crypto',
  'node:util',
  'node:zlib',
]);

/** Returns `path imports specifier: reason` for each forbidden import. */
export function findBadImports(file: SourceFile, manifests: ReadonlyMap<string, Manifest>): readonly string[] {
  return importedSpecifiers(parseModule(file.path, file.text).program).flatMap((specifier) => {
    const why = judge(file.path, specifier, manifests);
    return why === undefined ? [] : [`${file.path} imports ${specifier}: ${why}`];
  });
}

/** Returns the dependencies of a package that none of its shipped files import. */
export function findUnusedDependencies(
  folder: string,
  manifest: Manifest,
  files: readonly SourceFile[],
): readonly string[] {
  const own = files.filter(({ path }) => path.startsWith(`${folder}/`) && isShipped(path));
  const used = new Set(
    own.flatMap(({ path, text }) => importedSpecifiers(parseModule(path, text).program)).map(packageName),
  );
  // Optional dependencies are builds of Node and PostgreSQL for one platform each: programs, which nothing imports.
  return Object.keys(manifest.dependencies ?? {}).filter((name) => !used.has(name));
}

function judge(path: string, specifier: string, manifests: ReadonlyMap<string, Manifest>): string | undefined {
  // A computed import cannot be checked, so only a composition root and the reader of releases may have one.
  if (specifier === '<computed>')
    return /\/main\.ts$|^scripts\/surface\/read-surface\.ts$/.test(path) ? undefined : 'computed';
  if (specifier.startsWith('.')) return judgeRelative(path, specifier);
  if (isShipped(path) && path.startsWith('packages/core/') && !CORE_BUILTINS.has(specifier))
    return 'core must have no dependencies';
  if (specifier.startsWith('node:')) return undefined;
  if (isBuiltin(specifier)) return 'missing node: prefix';
  const name = packageName(specifier);
  if (!declaredFor(path, manifests).has(name)) return 'not declared';
  return judgeSubpath(name, specifier, manifests);
}

/**
 * A relative import must stay inside its package or top-level folder, and have a file extension. Tests, benchmarks and
 * examples may also import from `integrations`, which is not a package.
 */
function judgeRelative(path: string, specifier: string): string | undefined {
  const target = posix.join(posix.dirname(path), specifier);
  const isOwn =
    target.startsWith(`${importRoot(path)}/`) ||
    ((path.startsWith('tests/repo/') || path === 'vitest.config.ts') &&
      (target.startsWith('scripts/') || target === 'vitest.config.ts')) ||
    (path.startsWith('tests/') && target.startsWith('scripts/surface/')) ||
    (path === 'tests/repo/bench.test.ts' && target.startsWith('bench/')) ||
    (path.startsWith('bench/kubernetes/') && target.startsWith('tests/e2e/harness/')) ||
    (path.startsWith('bench/field/') && /^tests\/(?:field|e2e\/harness)\//.test(target)) ||
    (path.startsWith('bench/releases/') && target === 'tests/e2e/harness/previous-release.ts') ||
    // A provider runs the suite of its interface against a server from the harness.
    (/^packages\/platforms\/.*\/(?:contract|[\w-]+\.long)\.test\.ts$/.test(path) &&
      /^(?:tests|examples)\//.test(target)) ||
    // The agent loads issuers on demand, so its index cannot export them.
    (path.startsWith('bench/issuers/') && /^packages\/agent\/src\/.*issuers/.test(target)) ||
    // This test does the work of `service add` and of the agent for dozens of sites, without a process for each.
    (path === 'tests/e2e/connect/unchanged-sites.test.ts' && /^packages\/(?:cli|agent)\/src\//.test(target)) ||
    // The gate for releases reads the command tree, the aliases and the issuer's contract, which no package exports.
    (path.startsWith('scripts/surface/') &&
      /^tests\/e2e\/harness\/|\/src\/(?:legacy\/|program\.ts$|issuers\/command\/driver\.ts$)/.test(target)) ||
    (/^(?:tests|bench)\//.test(path) && target.startsWith('examples/')) ||
    (/^(?:tests|bench|examples)\//.test(path) && target.startsWith('integrations/'));
  if (isShipped(path) && isTest(target)) return 'shipped code must not import tests';
  if (!isOwn) return 'outside of its package';
  // Files in `bin` are not compiled, so they import from `dist`.
  if (/^packages\/[^/]+\/bin\//.test(path) && target.startsWith(`${importRoot(path)}/dist/`)) return undefined;
  return /\.(?:ts|tsx|mjs|css|json|svg)$/.test(specifier) ? undefined : 'missing file extension';
}

function importRoot(path: string): string {
  const parts = path.split('/');
  if (parts[0] === 'packages') return parts.slice(0, isTest(path) || parts[2] === 'src' ? 3 : 2).join('/');
  return parts[0] ?? '';
}

/** Other workspaces may be imported only through their exports. */
function judgeSubpath(name: string, specifier: string, manifests: ReadonlyMap<string, Manifest>): string | undefined {
  const target = [...manifests.values()].find((manifest) => manifest.name === name);
  if (target === undefined) return undefined;
  const subpath = `.${specifier.slice(name.length)}`.replace(/^\.\/internal\/[\w-]+$/, './internal/*');
  return Object.hasOwn(target.exports ?? {}, subpath) ? undefined : 'not exported by that package';
}

function declaredFor(path: string, manifests: ReadonlyMap<string, Manifest>): ReadonlySet<string> {
  const top = manifests.get('');
  const fromRoot = [...Object.keys(top?.dependencies ?? {}), ...Object.keys(top?.devDependencies ?? {})];
  const own = manifests.get(path.split('/').slice(0, 2).join('/'));
  if (own === undefined) {
    const workspaces = [...manifests.values()].map(({ name }) => name).filter((name) => name !== top?.name);
    return new Set([...fromRoot, ...workspaces]);
  }
  const declared = [own.dependencies, own.peerDependencies, own.optionalDependencies].flatMap((list) =>
    Object.keys(list ?? {}),
  );
  return new Set(isTest(path) ? [...declared, ...fromRoot, own.name] : declared);
}

function packageName(specifier: string): string {
  return specifier
    .split('/')
    .slice(0, specifier.startsWith('@') ? 2 : 1)
    .join('/');
}
