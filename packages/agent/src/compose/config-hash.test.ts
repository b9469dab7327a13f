import { expect, it } from 'vitest';
import { listConfigHashes } from './config-hash.ts';

/** A service as `docker compose config --format json` of version 5.5.1 prints it. */
const SERVICE = {
  command: null,
  depends_on: { db: { condition: 'service_started', required: true } },
  deploy: { replicas: 2, resources: {}, placement: {} },
  devices: [
    { source: '/dev/null', target: '/dev/a', permissions: 'rwm' },
    { source: '/dev/zero', target: '/dev/zero', permissions: 'rwm' },
  ],
  entrypoint: null,
  environment: { A: 'a<b&c$$d', UNSET: null },
  image: 'x',
  networks: { default: null },
  secrets: [{ source: 's', target: 't', mode: '0440' }],
  volumes: [
    { type: 'bind', source: '/srv/data', target: '/data', bind: { selinux: 'z' } },
    { type: 'bind', source: '/mnt', target: '/mnt', bind: { propagation: 'rslave' } },
  ],
};

// Each hash is the output of that version's `config --hash` for the same Compose file.
it.each([
  ['2.26.1', 'ea024991a8953906caab395f64e008b54dc35a88d5b2052a437da157f08b75eb'],
  ['2.32.4', '8b815b901646d737c9cb2694f676d107f4749f27ca82cbf9dec6e62c80cb20f4'],
  ['2.40.1', '67e86754a5d80b28b613bbdc624ac44f7b6b19f3d88a75e397fa768ab64daa79'],
  ['5.5.1', '943cf1e551d1036402f71f725ba290acf26fff734c0cfed2909fca7e3978264b'],
])('recognizes the hash of Compose %s, but not after an edit', (_version, hash) => {
  expect(listConfigHashes(SERVICE)).toContain(hash);
  const edits = [
    { environment: { ...SERVICE.environment, UNSET: '' } },
    { volumes: SERVICE.volumes.map((one) => ({ ...one, read_only: true })) },
    { devices: SERVICE.devices.map((one) => ({ ...one, permissions: 'r' })) },
    { secrets: SERVICE.secrets.map((one) => ({ ...one, mode: '0444' })) },
  ];
  for (const edit of edits) expect(listConfigHashes({ ...SERVICE, ...edit })).not.toContain(hash);
});
