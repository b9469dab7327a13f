/** Runs the commands of the pages that need Vault, with their paths moved into a temporary directory. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from './harness/child.ts';
import { createDocumentWorld } from './harness/document-world.ts';
import { type Block, readBlocks } from './harness/documents.ts';
import { hasVault, startVault } from './harness/vault.ts';

function blocksOf(path: string): Block[] {
  const text = readFileSync(join(root, path), 'utf8').replaceAll(/\/etc\/rollcall|\/mnt\/offline/g, '/srv/rollcall');
  // One block is a script for systemd-creds, which needs a host key or a TPM.
  return readBlocks(text).filter(({ steps }) => /^(?:rollcall|vault) /.test(steps[0]?.command ?? ''));
}

// Skipped without Vault.
it.skipIf(!hasVault)('the pages about the KMS and about secret stores do what they say', async () => {
  const vault = await startVault();
  const world = await createDocumentWorld();
  onTestFinished(() => vault.stop());
  onTestFinished(world.close);
  const shell = (...lines: string[]) => world.run(readBlocks(['```sh', ...lines, '```', ''].join('\n'))[0] as Block);
  const pages = [...blocksOf('docs/operations/kms.md'), ...blocksOf('docs/guides/secret-stores.md')];
  const next = () => world.run(pages.shift() as Block);
  await vault.call('POST', 'sys/mounts/transit', { type: 'transit' });
  await vault.call('POST', 'transit/keys/rollcall-kek', {});
  await vault.call('POST', 'transit/keys/rollcall-ca', { type: 'ecdsa-p256' });
  await vault.call('POST', 'secret/data/ci/fleet', { data: { token: 'the-token-that-ci-reads-from-vault' } });
  await shell(
    ...Object.entries(vault.env).map(([name, value]) => `export ${name}='${value}'`),
    'export ROLLCALL_HUB=unix:hub/operator.sock',
    'rollcall hub init --dir hub --kek-file kek --listen 127.0.0.1:7443 --root-key-file root',
    "printf 'dir: /srv/rollcall/hub\\nkek_file: /srv/rollcall/kek\\n' > hub.yaml",
  );

  await next();
  await shell('mv kek.new kek', 'rollcall hub start --dir hub --kek-file kek');
  await next();
  await shell('rollcall hub backup monday.backup --config hub.yaml');
  expect(await shell('cat kek')).toContain('vault://');
  await next();
  expect(await shell('cat kek')).not.toContain('vault://');

  expect(await next()).toContain('fleet-token');
  await next();
  expect(JSON.stringify(await vault.call('GET', 'secret/data/ci/fleet'))).toMatch(/"rollcall-[\da-f]{32}"/);
  expect(pages).toEqual([]);
});
