/** Deliberate bugs that show only with several replicas. */
import type { Bug } from './bug.ts';

export const replicaBugs: readonly Bug[] = [
  {
    name: 'every-replica-leads',
    description: 'a replica advances rotations without the job lease',
    file: 'hub/dist/continuity/replicas/replicas.js',
    from: 'lead() {',
    to: 'lead() { if (BUG()) return async () => undefined;',
    breaks: 'job lease',
    script: 'tokens',
  },
  {
    name: 'own-time-only',
    description: 'a replica does not follow the stored time',
    file: 'hub/dist/continuity/clock/hub-clock.js',
    from: 'state = clockTransitions.follow(state, stored);',
    to: 'if (clockTransitions.follow(state, stored) !== state) BUG();',
    breaks: 'same answer',
  },
  {
    name: 'own-liveness-only',
    description: 'a replica does not tell the others which hosts it hears',
    file: 'hub/dist/fleet/liveness/liveness.js',
    from: "await updates.announce(tx, 'liveness'",
    to: "BUG() || await updates.announce(tx, 'liveness'",
    breaks: 'same answer',
  },
  {
    name: 'renew-unlisted',
    description: 'a replica renews a lease whose row does not name it',
    file: 'hub/dist/fleet/leases/leases.js',
    from: 'renewers.includes(replicas.id) &&',
    to: '(renewers.includes(replicas.id) || BUG()) &&',
    breaks: 'one owner',
  },
  {
    name: 'own-trust-record-only',
    description: 'after a failover, a replica ignores the rejections of the others',
    file: 'hub/dist/continuity/trust-record/trust-record.js',
    from: 'adoptRecord(record, shared)',
    to: '(!record.isBehind && BUG() ? undefined : adoptRecord(record, shared))',
    breaks: 'revoked at the hub',
  },
].map((bug) => ({ ...bug, scenario: 'replicas' }));
