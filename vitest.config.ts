import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';

/** Tests read the packages' sources, so that a stale build can never pass (end-to-end tests bundle them first). */
const resolve = { conditions: ['rollcall-source'] };

/** These measure rates under their own load, so no other test runs beside them. */
const alone = [
  'tests/e2e/flood-of-bad-bearers.test.ts',
  'tests/e2e/one-hostile-host.test.ts',
  'tests/e2e/slow-senders.test.ts',
];

/** These wait for deadlines, which a busy machine would miss. They are nearly idle, so they can run together. */
const timed = [
  'tests/e2e/agent-against-bad-hubs.test.ts',
  'tests/e2e/quiet-disk.test.ts',
  'tests/e2e/rotation-windows.test.ts',
];

/** Too slow for `npm test`: most kill or break something at every possible point. Only `npm run test:long` runs them. */
const long = [
  'tests/e2e/adopt-tokens.test.ts',
  'tests/e2e/backup-faults.test.ts',
  'tests/e2e/backup.test.ts',
  'tests/e2e/every-file-call.test.ts',
  'tests/e2e/every-route/sandbox-cloud.test.ts',
  'tests/e2e/fleet-month.test.ts',
  'tests/e2e/kills.test.ts',
  'tests/e2e/lossless-failover.test.ts',
  'tests/e2e/rotate-kek.test.ts',
  'tests/e2e/migrate-database-faults.test.ts',
  'tests/e2e/mtls-clients.test.ts',
  'tests/e2e/operations-pages.test.ts',
  'tests/e2e/rehearsal.test.ts',
  'tests/e2e/replica-balancer.test.ts',
  'tests/e2e/replica-faults.test.ts',
  'tests/e2e/restart-deadline.test.ts',
  'tests/e2e/replica-restore.test.ts',
  'tests/e2e/replica-rotations.test.ts',
  'tests/e2e/reverted-host.test.ts',
  'tests/e2e/package/debian.test.ts',
  'tests/e2e/package/install-page.test.ts',
  'tests/e2e/package/reproducible.test.ts',
  'tests/e2e/sandbox-cloud/control-plane.test.ts',
  'tests/e2e/sandbox-cloud/faults.test.ts',
  'tests/e2e/sandbox-cloud/rotations.test.ts',
  'tests/e2e/sender.test.ts',
  'tests/e2e/service-identities.test.ts',
  'tests/e2e/slow-guides.test.ts',
  'tests/e2e/site.test.ts',
  'tests/e2e/stolen-database.test.ts',
  'tests/e2e/token-kills.test.ts',
  'tests/e2e/token-rotation.test.ts',
  'tests/e2e/previous-release.test.ts',
  'tests/e2e/upgrade-faults.test.ts',
  'tests/e2e/upgrade.test.ts',
  'tests/sim/hidden-callers/scenario.test.ts',
  'tests/sim/many-seeds.test.ts',
];

/** Also too slow for `npm test`, but CI runs them. Faster tests cover their subjects. */
const longInCi = [
  'tests/e2e/authority-rotation.test.ts',
  'tests/e2e/dashboard/interventions.test.ts',
  'tests/e2e/dashboard/on-call.test.ts',
  'tests/e2e/dashboard/single-sign-on.test.ts',
  'tests/e2e/docs.test.ts',
  'tests/e2e/expired-authority.test.ts',
  'tests/e2e/hub-keys.test.ts',
  'tests/e2e/interoperation/prometheus.test.ts',
  'tests/e2e/listener-certificate.test.ts',
  'tests/e2e/operators-over-tcp.test.ts',
  'tests/e2e/quickstart.test.ts',
  'tests/e2e/readiness-and-corrupt-rows.test.ts',
  'tests/e2e/recovery.test.ts',
  'tests/e2e/reinstalled-host.test.ts',
  'tests/sim/audit-log/scenario.test.ts',
  'tests/sim/certificates/scenario.test.ts',
  'tests/sim/leases/scenario.test.ts',
  'tests/sim/rehearsals/scenario.test.ts',
  'tests/sim/reverted-hosts/scenario.test.ts',
];

const e2e = { testTimeout: 120_000, hookTimeout: 60_000, globalSetup: 'scripts/bundle.ts' } as const;
/** Vitest leaves one core to itself while it watches files; here it has nothing to do meanwhile. */
const everyCore = { maxWorkers: availableParallelism(), sequence: { groupOrder: 0 } } as const;
const threeAtATime = { maxWorkers: 3, sequence: { groupOrder: 1 } } as const;
const twoAtATime = { maxWorkers: 2, sequence: { groupOrder: 3 } } as const;
const onlyEachOther = { maxWorkers: timed.length, sequence: { groupOrder: 4 } } as const;
const oneAtATime = { maxWorkers: 1, sequence: { groupOrder: 2 } } as const;

export default defineConfig({
  resolve,
  ssr: { resolve },
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['packages/*/src/**/*.test.ts', 'examples/**/*.test.ts'],
          testTimeout: 20_000,
          isolate: false,
          setupFiles: ['scripts/reset-between-files.ts'],
          // Each has hundreds of modules, which every test file would load again.
          deps: { optimizer: { ssr: { enabled: true, include: ['typebox', 'kysely'] } } },
          ...everyCore,
        },
      },
      {
        extends: true,
        test: {
          name: 'repo',
          include: ['tests/repo/**/*.test.ts', 'tests/vectors/**/*.test.ts'],
          testTimeout: 60_000,
          ...everyCore,
        },
      },
      {
        extends: true,
        test: {
          name: 'sim',
          include: ['tests/sim/**/*.test.ts'],
          exclude: [...long, ...longInCi],
          testTimeout: 900_000,
          ...everyCore,
        },
      },
      {
        extends: true,
        test: {
          name: 'e2e',
          include: ['tests/e2e/**/*.test.ts'],
          exclude: [...alone, ...timed, ...long, ...longInCi],
          ...e2e,
          ...threeAtATime,
        },
      },
      { extends: true, test: { name: 'e2e-alone', include: alone, ...e2e, ...oneAtATime } },
      { extends: true, test: { name: 'e2e-timed', include: timed, ...e2e, ...onlyEachOther } },
      { extends: true, test: { name: 'long-in-ci', include: longInCi, ...e2e, ...threeAtATime } },
      { extends: true, test: { name: 'long', include: long, ...e2e, ...twoAtATime } },
    ],
  },
});
