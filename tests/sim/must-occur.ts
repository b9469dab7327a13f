/**
 * Lists, for each scenario of the simulator, the events that at least one run of a batch must produce. A fault that
 * never occurs tests nothing, so a batch that misses an event fails with `never occurred`. `main.ts` enforces the lists
 * for `--chosen`, which CI runs, and for any unscripted batch of at least `minSeeds` runs.
 *
 * Each event is the exact text that the simulator passes to `coverage.note`.
 */
import { describeFault, PLANNED_FAULTS, STORIES } from './cutovers/plan.ts';
import { integrations } from './machines/service.ts';

export interface MustOccur {
  /** The number of unscripted runs from which `events` is enforced. Smaller batches may miss rare events by chance. */
  readonly minSeeds: number;
  readonly events: readonly string[];
}

const fleetEvents: readonly string[] = [
  'a fleet converged',
  'a heartbeat skipped a settled secret',
  ...['impersonated', 'earlier disk', 'replayed row'].map((cause) => `an exemption ended: ${cause}`),
  'operator was refused: hosts_unreported',
  'a restored hub adopted tokens',
  'an operator confirmed an unverified step',
  'an automatic step passed an accepted item',
  'a request was lost',
  'a request was late',
  'a request was duplicated',
  ...['lost', 'repeated', 'forged'].map((fault) => `a wake-up was ${fault}`),
  'an answer was lost',
  'an earlier answer was replayed',
  'an answer was late',
  'a broken link dropped a request',
  'a broken link dropped an answer',
  'a full disk rejected a write',
  'a disk failed: sync',
  'a disk failed: rename',
  'two operators acted at once',
  'an operator entered a wrong fingerprint',
  'a fake hub was rejected',
  'operator: hub-key rotate',
  'operator: hub-key rotate --now',
  'a stolen hub key misled a host that had missed the rotation',
  'fault: the hub is killed',
  'fault: an agent is killed',
  'fault: the power of a host is cut',
  'fault: a host vanishes',
  'fault: a link fails',
  'fault: a disk is full',
  'fault: the disk of the hub is full',
  'the full disk of the hub rejected a write',
  'a host with a full disk was accepted',
  'an agent was started on a full disk',
  'a hub with a full disk accepted a host',
  'fault: a disk fails now and then',
  'fault: the state of a host cannot be read',
  'an agent ended: state_unreadable',
  'fault: a slot is damaged',
  'fault: the wall clock of a host is set',
  'fault: the wall clock of the hub is set back',
  'fault: the wall clock of the hub is set forward',
  'fault: the hub runs with a clock that is far ahead',
  'operator was refused: window_out_of_bounds',
  'fault: a clock drifts',
  'fault: the database is down',
  'fault: the hub is restored from a backup',
  'fault: a host is cloned',
  'fault: a host goes back to an earlier disk',
  'operator: host add',
  'operator: host rejoin',
  'operator: host suspend',
  'operator: host resume',
  'operator: host evict',
  'operator: host unban',
  'operator: host remove',
  'operator: pin approve',
  'operator: pin confirm',
  'operator: pin rotate',
  'operator: host recover',
  'a host recovered',
  'a recovery was repeated',
  'a host key was rotated',
  'an X25519 pin was replaced by X-Wing',
  'a stolen key asked for a downgrade',
  'a stolen token asked for a downgrade',
  'a copied disk was noticed',
  'an attacker guessed a key proof',
  'operator: pin accept-first-use',
  'operator: rotation start',
  'operator: rotation exclude',
  'operator: rotation set-deadline',
  'operator: rotation retire',
  'operator: rotation pause',
  'operator: rotation resume',
  'operator was refused: rotation_running',
  'operator was refused: rotation_moved_on',
  'operator was refused: would_strand',
  'operator was refused: phase_blocked',
  'operator was refused: hub_time_jumped',
  'attacker with master',
  'attacker with bearer',
  'attacker with recording',
  'attacker with network',
  'attacker with disk',
  'attacker with token',
  'attacker with database',
  'an attacker joined first',
  'a row was forged',
  'a row was replayed',
  'operator: hub accept-time',
  'a version was refused after its deadline',
  'operator: hub accept-restore',
  'token phase: accept',
  'token phase: switch',
  'token phase: observe',
  'token phase: disable',
  'token phase: done',
  'token phase: reverting',
  'token phase: withdrawing',
  'token phase: rolled_back',
  'a token was rotated: planned',
  'a token was rotated: leak',
  'a token was accepted before its deadline',
  ...['value', 'digest'].map((how) => `a token was proven by its ${how}`),
  'a host sent a wrong proof',
  'a host proved a revision of a token',
  'the tokens of a fleet converged',
  'a caller got status 200',
  'a caller got status 401',
  'a host was stopped cleanly',
  'the hub was stopped cleanly',
  'a verifier was killed after a use of the retiring version',
  'two operators of a token acted at once',
  'operator: token create',
  'operator: token participants',
  'operator: token rotation start',
  'operator: token rotation advance',
  'operator: token rotation rollback',
  'operator: token rotation pause',
  'operator: token rotation resume',
  'operator: token rotation exclude',
  'operator: token rotation set-deadline',
  'operator: token enable',
  'operator: token disable',
  'operator: token destroy',
  'an enabled version was accepted',
  'operator: repoint the forgotten caller',
  'operator: a listener accepts every token',
  'operator was refused: secret_exists',
  'operator was refused: no_such_participant',
  'operator was refused: no_rollback',
  '/v1/whoami 200',
  '/v1/whoami 401',
  'a join was answered again',
  'a delivery was sent again',
  'a delivery was sealed again',
  'a host proved a revision',
  '/v1/heartbeat 200',
  '/v1/heartbeat 401',
  '/v1/heartbeat 503',
  '/v1/join 200',
  '/v1/join 401',
];

const inFleet: MustOccur = { minSeeds: 300, events: fleetEvents };

const withHiddenCallers: MustOccur = {
  minSeeds: 15,
  events: [
    ...integrations.map((integration) => `a hidden caller was fixed: ${integration}`),
    ...['a service', 'an agent', 'the hub'].flatMap((what) => [
      `fault: ${what} is stopped`,
      `fault: ${what} is killed`,
    ]),
    'fault: a link fails',
    'a rotation finished',
    'maintenance ran during a call',
    'a heartbeat skipped a settled secret',
  ],
};

const withRevertedHosts: MustOccur = {
  minSeeds: 10,
  events: [
    'a host reverted during a rotation',
    'a host reverted after a rotation',
    'a host followed a rollback',
    'the hub restarted',
  ],
};

const withCertificates: MustOccur = {
  minSeeds: 100,
  events: [
    ...['client', 'listener', 'service/api'].map((use) => `a certificate was issued: ${use}`),
    ...['planned done', 'planned rolled_back', 'leak done'].map((end) => `authority rotation: ${end}`),
    ...['expired', 'revoked', 'of another host', 'of a removed authority', 'not for clients'].map(
      (flaw) => `a certificate was refused: ${flaw}`,
    ),
    'a host was accepted while host tokens were disabled',
    'a bearer reported for a host that uses mTLS',
    'a host slept through a change of the root',
    'a host recovered',
    'a host key was rotated',
    '/v1/certificates 401',
  ],
};

const withLeases: MustOccur = {
  minSeeds: 50,
  events: [
    'a sandbox lost its host',
    'a reclaimed host returned',
    'operator was refused: lease_not_expired',
    'operator: hub accept-restore',
  ],
};

const withReplicas: MustOccur = {
  minSeeds: 100,
  events: [
    ...['killed', 'upgraded', 'paused', 'cut off'].map((what) => `fault: a replica is ${what}`),
    'fault: the database restarts',
    'fault: commits fail',
    'a fault hit an open transaction',
    ...['accept', 'switch', 'observe', 'disable'].map((phase) => `a fault hit the phase ${phase}`),
    ...['addresses', 'balancer'].map((routing) => `a host changed its replica: ${routing}`),
    ...[200, 503].map((status) => `a replica without a database answered ${status}`),
    ...['master', 'tokens', 'leases', 'failover', 'certificates'].map((subject) => `replicas ran with ${subject}`),
    'the job lease moved',
    'a heartbeat skipped a settled secret',
    'clocks were two minutes apart',
    'all hosts reconnected at once',
    'a host was silent on all replicas',
    'a revocation survived a failover',
  ],
};

const withWakeups: MustOccur = {
  minSeeds: 4,
  events: [
    'a sample was compared with all hosts',
    ...['lost', 'repeated', 'forged'].map((fault) => `a wake-up was ${fault}`),
    ...['arrived', 'were repeated and forged', 'were all lost', 'met every fault'].map(
      (fate) => `hosts switched while wake-ups ${fate}`,
    ),
  ],
};

const withTurnover: MustOccur = {
  minSeeds: 10,
  events: [
    'a sample was compared with all hosts',
    'a host left',
    'a heartbeat skipped a settled secret',
    'a host vanished',
    'a partition paused expiry',
    'the hub was down for longer than the expiry',
    'an expired host returned',
  ],
};

const withRestores: MustOccur = {
  minSeeds: 12,
  events: [
    ...['with', 'without'].map((how) => `fault: a restore ${how} the trust record`),
    'a row was replayed',
    'a restored hub adopted tokens',
    'the tokens of a fleet converged',
  ],
};

const withIssuers: MustOccur = {
  minSeeds: 64,
  events: [
    ...['planned: done', 'planned: rolled_back', 'leak: done', 'rehearsal: rolled_back'].map((end) => `issued, ${end}`),
    ...['create', 'disable'].map((action) => `the vendor lost its answer to ${action}`),
    'the vendor was down',
    'a repeated attempt replaced its key',
    'the issuer lost power while it created a key',
    'a value arrived after its deadline',
    "the hub refused the vendor's key",
    'the hub named a key that was made by hand',
    'operator: token adopt',
    'the store was down',
    'the store lost its answer to write',
    'a read of the store was stale',
    ...['disabled', 'destroyed'].map((state) => `a version in the store was ${state}`),
    ...['rotation', 'rehearsal'].map((work) => `a schedule started a ${work}`),
    ...['issuer_unavailable', 'rotation_running'].map((problem) => `a due run showed ${problem}`),
  ],
};

const withDependents: MustOccur = {
  minSeeds: 48,
  events: [
    ...['a store', 'an issuer'].flatMap((kind) =>
      ['expired', 'removed', 'evicted', 'left'].map((loss) => `the host of ${kind} was lost: ${loss}`),
    ),
    ...['died', 'stopped'].map((how) => `an agent ${how} while its service lived`),
    'a lost agent kept running beside its successor',
    ...['store', 'service'].flatMap((kind) => [
      `a ${kind} stopped a rotation`,
      `a rotation named the ${kind} that it left behind`,
    ]),
    'a rotation left nothing behind',
    'a rotation waited for a new issuer',
    'operator: secret issuer',
    ...['during a rotation', 'after a rotation (leak)'].map((when) => `a store was taken over ${when}`),
    ...['emptied', 'reverted'].map((damage) => `a store was repaired after it was ${damage}`),
    'a store was reported after its last repair',
  ],
};

const withRestarts: MustOccur = {
  minSeeds: 40,
  events: [
    ...['closes', 'holds', 'overlaps'].map((handover) => `a restart began: ${handover}`),
    ...['exits', 'crashes', 'hangs'].map((defect) => `a restart failed: the program ${defect}`),
    ...['their budget', '--batch'].map((cause) => `instances restarted together by ${cause}`),
    ...['planned: done', 'planned: rolled_back', 'rehearsal: rolled_back'].map((end) => `restarts, ${end}`),
    'a restart served two secrets',
    'a program went back to its previous versions',
    'a failed restart was tried again',
    'no init system started a program again',
    'check: restart budget: near a deadline',
    'operator: exclude a host',
    'fault: a program crashes',
    'fault: a wrapper is killed',
    'fault: an operator restarts a program',
    'fault: a program fails with the next version',
    'fault: an agent is down',
    'fault: the hub is down',
    'fault: a host is offline',
    'fault: a host loses power',
  ],
};

const withUnits: MustOccur = {
  minSeeds: 300,
  events: [
    'all units use the current versions',
    ...['planned: done', 'planned: rolled_back', 'leak: done'].map((end) => `units, ${end}`),
    ...['try-restart', 'restart', 'reload', 'stop', 'start'].map((verb) => `the agent requested ${verb}`),
    ...['hold', 'on demand', 'listen'].map((front) => `a front held the requests: ${front}`),
    ...['Requires', 'BindsTo', 'PartOf'].map((tie) => `a restart stopped a unit with ${tie}`),
    ...['exits', 'crashes', 'hangs'].map((defect) => `a unit failed: its program ${defect}`),
    ...['worked', 'failed', 'had no effect'].map((outcome) => `a reload ${outcome}`),
    ...['fails', 'is slow'].map((outcome) => `a drain command ${outcome}`),
    ...['passed', 'failed'].map((outcome) => `a unit's check ${outcome}`),
    'a program overwrote its file when it stopped',
    'a tied unit lost its start job',
    'systemd restarted a crashed unit',
    'check: failed reload: past a deadline',
    ...[
      'a program is killed',
      'a tool reverts a file',
      'an operator restarts a unit',
      'an operator stops a unit',
      'a front is killed',
      'an agent crashes at an await',
      'an agent is down',
      'the hub is down',
      'a host is offline',
      'a host loses power',
      'a host reboots',
    ].map((name) => `fault: ${name}`),
  ],
};

/** The requirements by scenario name. The control scenarios, which are meant to fail, have no entry. */
export const mustOccur: Readonly<Record<string, MustOccur>> = {
  fleet: inFleet,
  certificates: withCertificates,
  replicas: withReplicas,
  'audit-log': {
    minSeeds: 3,
    events: ['rewritten', 'truncated', 'withheld'].map((attack) => `the audit log was ${attack}`),
  },
  issuers: withIssuers,
  dependents: withDependents,
  leases: withLeases,
  'reverted-hosts': withRevertedHosts,
  'hidden-callers': withHiddenCallers,
  'worst-case-callers': { minSeeds: 4, events: ['a rotation finished'] },
  unattended: {
    minSeeds: 12,
    events: ['a rotation finished', 'only an awaited caller held a rotation', 'a weekly job was fixed'],
  },
  verified: {
    minSeeds: 6,
    events: [
      'verified: every host is online',
      'not verified: a client is offline',
      'not verified: a server is offline',
    ],
  },
  wakeups: withWakeups,
  turnover: withTurnover,
  restores: withRestores,
  'lost-leak': { minSeeds: 4, events: ['callers switched from a revoked version', 'the tokens of a fleet converged'] },
  rehearsals: { minSeeds: 6, events: ['a rehearsal ended: completed'] },
  restarts: withRestarts,
  units: withUnits,
  cutovers: {
    minSeeds: 70,
    events: [
      ...PLANNED_FAULTS.map(describeFault),
      ...STORIES.map((story) => `a cutover converged: ${story}`),
      ...['peers', 'server'].map((topology) => `a cutover converged: ${topology}`),
      ...['planned', 'leak'].map((reason) => `a ${reason} cutover was verified`),
      ...['is slow', 'fails', 'times out and takes effect late'].map((behavior) => `a set command ${behavior}`),
      'a planned cutover stopped several instances together',
      'an operator rolled back a finished cutover',
    ],
  },
  keys: {
    minSeeds: 30,
    events: [
      ...['succeeded', 'failed', 'missed data'].map((outcome) => `a re-encryption ${outcome}`),
      ...['session', 'data'].map((secret) => `${secret} was rolled back after its switch`),
      'data began to rotate: leak',
      'restarts, planned: done',
    ],
  },
  'key-commands': {
    minSeeds: 30,
    events: [
      'data is on each host',
      'data is shared',
      'a managed file was replaced',
      'a managed file was not replaced',
      ...[
        'host compromised',
        'host suspend',
        'rotation exclude',
        'rotation pause',
        'rotation schedule',
        'rotate a likely key after a leak',
        'secret destroy',
        'secret enable',
        'secret unassign',
      ].map((name) => `operator: ${name}`),
      ...['key_has_no_deadline', 'key_not_overwritten', 'fleet_file_invalid', 'secret_received'].map(
        (code) => `operator was refused: ${code}`,
      ),
      'restarts, planned: done',
    ],
  },
  'key-absences': {
    minSeeds: 30,
    events: [
      'a restored hub adopted keys',
      'a vanished pool host stopped a rotation',
      ...['host evict', 'host rejoin', 'secret unassign', 'secret enable', 'service connect', 'service remove'].map(
        (name) => `operator: ${name}`,
      ),
      'operator was refused: key_still_needed',
      'operator was refused: key_not_overwritten',
    ],
  },
};
