/** `npm run site`: builds the documentation site into dist/site, and serves it on loopback unless `-- --once` is given. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { preview } from 'vite';
import { readNavigation } from './navigation.ts';
import { collectPages } from './pages.ts';

const here = import.meta.dirname;
const root = join(here, '../..');
/** Below this directory, so that the pages can import Vue from its node_modules. */
const source = join(here, 'dist');
const outDir = join(root, 'dist/site');

try {
  const { values } = parseArgs({ options: { once: { type: 'boolean' } } });
  install();
  writeSource();
  execFileSync(join(here, 'node_modules/.bin/vitepress'), ['build', source, '--outDir', outDir], { stdio: 'inherit' });
  if (values.once !== true) await serve();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}

/** The only step that uses the network, and only when the lockfile has changed. */
function install(): void {
  const lockfile = join(here, 'package-lock.json');
  const installed = join(here, 'node_modules/.installed-lock.json');
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(lockfile))) return;
  execFileSync('npm', ['ci', '--include=dev', '--no-audit', '--no-fund'], { cwd: here, stdio: 'inherit' });
  copyFileSync(lockfile, installed);
}

function writeSource(): void {
  const files = new Map(collectPages(root))
    .set('.vitepress/config.mjs', readFileSync(join(here, 'vitepress.config.mjs')))
    .set('.vitepress/style.css', readFileSync(join(here, 'style.css')))
    .set('.vitepress/sidebar.json', JSON.stringify(readNavigation(root)));
  rmSync(source, { recursive: true, force: true });
  for (const [path, content] of files) {
    mkdirSync(dirname(join(source, path)), { recursive: true });
    writeFileSync(join(source, path), content);
  }
}

async function serve(): Promise<void> {
  const server = await preview({
    configFile: false,
    appType: 'mpa',
    build: { outDir },
    preview: { host: '127.0.0.1' },
  });
  console.log(`The documentation is at ${server.resolvedUrls?.local[0]}. Press Ctrl-C to stop.`);
}
