/**
 * What a release had that could not come back. The reference has the same rows. A row only explains lines of
 * `lost.txt`, which lists what 0.3.0 had already lost. So no row can excuse a new break: add an alias instead.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const lost: ReadonlySet<string> = new Set(
  readFileSync(join(import.meta.dirname, 'lost.txt'), 'utf8').split('\n'),
);

export interface Loss {
  readonly release: string;
  readonly alsoEarlier?: true;
  readonly what: string;
  readonly why: string;
  /** The lines of `findBreaks` that this row excuses. Empty for a change that no type shows. */
  readonly lines: readonly RegExp[];
}

/** Matches the listed exports, whether they are gone or changed. */
function exportsOf(module: string, names: string): readonly RegExp[] {
  return names.split(/\s+/).map((name) => new RegExp(`^(?:export|type) ${module} ${name}[ :]`));
}

const oldCodes =
  `sink_\\w+ \\w*rung\\w* enrolment_\\w+ host_not_enrolled malformed_member no_such_holder no_holder narrow_by_missing
  gate_closed leave_unknown empty_roll token_file_loose_mode address_missing certificates_not_offered`.replaceAll(
    /\s+/g,
    '|',
  );

export const losses: readonly Loss[] = [
  {
    release: 'e74c039',
    what: 'The command `demo`',
    why: 'It needs the example services. Run `npm start` in a clone.',
    lines: [/^command rollcall demo:/],
  },
  {
    release: 'e74c039',
    what: 'Old values in output: phases, `to_narrowing`, `nobody`, audit actions, and `pausedBecause` as text',
    why: 'The field kept its name, and later releases read the new value there.',
    lines: [
      /^response .*\.(?:phase|auto|decidedFor): lost "(?:widening|rolling|proving|narrowing|to_narrowing|nobody)"/,
      /^response .*\.pausedBecause: lost string/,
      /^run .*\.pausedBecause: lost string/,
    ],
  },
  {
    release: 'e74c039',
    what: 'Error codes with old words, such as `gate_closed` (now `phase_blocked`) and `sink_*` (now `token_file_*`)',
    why: 'An error has one code. See [errors](../reference/errors.md).',
    lines: [
      new RegExp(`^error (?:${oldCodes}): removed`),
      new RegExp(`^(?:export|type) .*(?:lost "|errorTable \\.)(?:${oldCodes})\\b`),
    ],
  },
  {
    release: 'e74c039',
    what: 'Old label values of metrics, and the label `rung` of `rollcall_auth_total`',
    why: 'A second series in the same metric would double every sum. See [metrics](../reference/metrics.md).',
    lines: [
      /^metric rollcall_(?:check_ok|instances_total|publications_total|rotation_\w+|certificates_expiring|job_\w+) \.\w+: lost/,
      /^metric rollcall_auth_total \.rung:/,
    ],
  },
  {
    release: 'e74c039',
    what: 'Refusing only one of the rungs `host-token` and `derived`',
    why: 'They are one auth method now, so the command fails instead of refusing both. In output, `derived` stands for `mtls`.',
    lines: [/^request operator POST \/v1\/rotations \(body\)\.secret: (?:pattern|maxLength) is/],
  },
  {
    release: 'e74c039',
    what: 'The effect of `reach`, the sentences in `thief`, and whole lists from `GET /v1/hosts` and `GET /v1/first-use`',
    why: 'A host with an address counts as `push`. Read `act` instead of `text`. Lists come in pages: pass `next` as `after`.',
    lines: [/^request .*host-imports .*\.reach: removed/, /^default reach:/, /^run .*\.thief\[\]\.text: removed/],
  },
  {
    release: 'e74c039',
    what: 'The protocol of hosts: `/v1/enrol`, heartbeats, deliveries, challenges, and `rung` in `/v1/whoami`',
    why: 'The signed and encrypted formats changed. Upgrade the agents with the hub.',
    lines: [
      /^(?:request|response) fleet POST /,
      /^response fleet GET \/v1\/whoami \.rung:/,
      /^(?:export|type) core\/seal .*(?:\.value\.master|\.subject\.\w+|\.instance):/,
      /^export core\/seal sealDelivery \(\)\./,
      ...exportsOf('core/seal', 'Envelope parseAssignment'),
    ],
  },
  {
    release: 'e74c039',
    what: "On an agent's listener: `/v1/host`, `/v1/sinks`, `POST /v1/echo`, and `rung` in `GET /v1/echo`",
    why: 'The listener no longer describes its host to anyone with a shared token. Use `rollcall agent status`.',
    lines: [
      /^(?:request|response) agent (?:GET \/v1\/(?:host|sinks)|POST \/v1\/echo):/,
      /^response agent GET \/v1\/echo \.rung:/,
    ],
  },
  {
    release: 'e74c039',
    what: 'In `@rollcall/core`: the functions that start and advance rotations, count uses, keep time and decide about pins, such as `evaluateGate`, `decideStart` and `decidePublication`',
    why: "Their rules and data changed, not only their names. Those that still exist take today's types.",
    lines: [
      ...exportsOf(
        'core/rotation',
        `decideTokenCut endAfterAcceptedTime evaluateGate goesOnByItself noteCount wasQuiet
        whatThiefCanStillDo whatTokenThiefCanStillDo acceptHubTime assertTimeTrusted readHubTime startHubTime assignmentSets
        decideAdvance decideRollback decideStart decideTokenStart hasProven isRunning oldTokenVerifies phases readiness
        replicaAccepts retireNow retiringVersion safeToRetire stayingVersion strandedByRetiring CountRecord Gate GatePolicy
        Holder LeakFacts LeakRow Quiet Reference References SinkState StoredHubTime TokenLeakAct TokenLeakRow`,
      ),
      ...exportsOf(
        'core/rungs',
        `decideClosing decideClosingCut evaluateClosing lastStoodOn noteGap noteSighting
        ClosingObservations ClosingProbe ClosingRequest Sightings`,
      ),
      ...exportsOf(
        'core/pins',
        'decideApproval decideConfirmation decideFirstUse decidePublication decideRejection measureExposure',
      ),
      /^export core\/rotation .*\.unreadable\[\]: lost "(?:pin|pending)"/,
    ],
  },
  {
    release: 'e74c039',
    what: 'Old fields in TypeScript types, such as `Assignment.step` and `TokenVerifier.hits`',
    why: "A type name describes today's shape. Remove the annotation: functions such as `sealDelivery` still take the old fields.",
    lines: [
      /^type (?:agent|x509|core\/(?:pins|rotation|seal|verify)) \w+(?: |: lost)/,
      /^export core\/verify \w+ \(0\)\.hits: removed/,
      /^export core\/keys tokenPrefixes \.rc[ef]: lost/,
      /^export core\/pins livePendings \(0\)\.pin\.previous:/,
      /^export x509 issueCertificate \(0\)\.authority\./,
      /^(?:export agent probeAgent|response agent POST \/v1\/probe) .*\.address: may be null/,
    ],
  },
  {
    release: 'e74c039',
    what: 'The arguments and results of `@rollcall/hub/parts`, and of the parts of `@rollcall/agent` for the simulator and `doctor`; the private package `@rollcall/wire`',
    why: 'They expose internal state, which changed. `runHub`, `startHub` and `runAgent` take their old options.',
    lines: [
      /^(?:export|type) hub\/parts \w+(?: |: lost)/,
      /^type hub\/parts AuthenticatedHost:/,
      /^export hub examineHub .*\.decidedRungs:/,
      /^export agent readGiven \(\)/,
      ...exportsOf(
        'agent',
        `createHostHandler createHostListener decideStart encodeDurableState examineAgent loadState
        parseDurableState presentedToken runLoop tick`,
      ),
    ],
  },
  {
    release: 'e74c039',
    what: 'The alerts `RollcallGenerationEndsTooSoon` and `RollcallOldGenerationInUse`',
    why: 'A second name would page twice. Route `RollcallDeadlineCutsOffHosts` and `RollcallOldMasterVersionInUse`.',
    lines: [/^alert Rollcall(?:GenerationEndsTooSoon|OldGenerationInUse):/],
  },
  {
    release: 'e74c039',
    what: 'A quiet window of 24 hours by default',
    why: 'Later releases wait 50 hours. Set `quiet_window: 24h`.',
    lines: [/^default quietWindowMs /],
  },
  {
    release: '0.1.0',
    what: 'X25519 as the default of `generateHostKey`',
    why: "Release 0.2.0 made it X-Wing. Pass `'x25519'` if you use the key with `restoreHostKey` or `keyObject`.",
    lines: [],
  },
  {
    release: '0.1.0',
    what: 'Raw keys in the types `SealBaseInput` and `OpenBaseInput`, and a single `hub` in `AgentOptions`',
    why: "A type name describes today's shape. Remove the annotation: the functions take both.",
    lines: [
      /^type core\/seal (?:SealBaseInput \.recipient|OpenBaseInput \.privateKey):/,
      /^type agent AgentOptions \.hub:/,
    ],
  },
  {
    release: '0.1.0',
    what: 'Ports and state that you built yourself for the simulator parts, such as `assembleHub` and `openServiceSockets`',
    why: 'They need more since 0.2.0. The compiler names the missing fields.',
    lines: [
      ...exportsOf('agent', 'createHostListener HostSockets decideStart encodeDurableState openServiceSockets'),
      ...exportsOf(
        'hub/parts',
        'assembleHub HubPorts authenticate backUpAndMigrate createSignedTime issueHostCertificates openStorage',
      ),
    ],
  },
  {
    release: '0.2.0',
    alsoEarlier: true,
    what: 'One host at a time as the default of a rotation; also for earlier releases',
    why: 'Batches grow since 0.3.0. Pass `--batch 1`.',
    lines: [/^default batch /, /^stated default rollcall rotation start --batch:/],
  },
  {
    release: '0.2.0',
    what: '`rotation advance` in a script while something is unverified; also for earlier releases',
    why: 'It asks first, unless items [only warn](evidence.md#warn-instead-of-stop), as they do for the secrets that a hub brings directly from these releases. Add `--yes`, accept the item once with `rollcall rotation accept`, or set `unverified: warn` on the hub.',
    lines: [],
  },
];

export function withoutLosses(
  release: string,
  breaks: readonly string[],
  rows: readonly Loss[] = losses,
): readonly string[] {
  const excused = rows.filter((loss) => loss.release === release || loss.alsoEarlier).flatMap(({ lines }) => lines);
  // The list leaves out the value of a bound, which may still get looser.
  const wasLost = (line: string): boolean => lost.has(`${release} ${line.replace(/(?<=: \w+ is) .*/, '')}`);
  return breaks.filter((line) => !(wasLost(line) && excused.some((pattern) => pattern.test(line))));
}
