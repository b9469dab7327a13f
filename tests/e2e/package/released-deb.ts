/** Builds the Debian package of an earlier release from the Git history, with the third-party packages of this clone. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../harness/child.ts';
import { check } from './machines.ts';

/** The build takes the name of a dependency from its real path, so `node_modules` gets hard links and no symbolic ones. */
const BUILD = `
  if [ -f "$deb" ]; then exit; fi
  cd "$root"
  mkdir -p dist
  draft=$(mktemp -d "$root/dist/release-XXXXXX")
  trap 'rm -rf "$draft"' EXIT
  git archive "$commit" | tar -x -C "$draft"
  cp package-lock.json "$draft"
  cp -al --parents node_modules/* $(find packages -maxdepth 2 -name node_modules) "$draft"
  cd "$draft"
  "$node" scripts/package/main.ts --arch ${process.arch} --no-image --out out
  mv out/*.deb "$deb"`;

/** Returns the path of a cached file. */
export async function buildReleasedDeb(commit: string): Promise<string> {
  const cache = join(root, 'node_modules/.cache/rollcall');
  mkdirSync(cache, { recursive: true });
  const deb = join(cache, `${commit}.deb`);
  const variables = Object.entries({ root, commit, deb, node: process.execPath }).map((pair) => pair.join('='));
  await check('flock', [`${deb}.lock`, 'env', ...variables, 'sh', '-ec', BUILD]);
  return deb;
}
