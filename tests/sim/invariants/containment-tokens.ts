/**
 * The simulator's checks of the containment guarantee for shared tokens: at every moment, each verifier (the hub or an
 * agent's listener) accepts every version that callers are assigned to send. An assignment tells a host which versions
 * to accept and to send.
 *
 * The checks compare the hosts' assignments with each other, watch the responses to calls, and compare each new
 * assignment with the table in `reference-phases.ts`. The `note…` entries assert nothing, and only update which hosts
 * the guarantee covers. An *adoption* is `secret adopt`, with which a restored hub takes over the versions that hosts
 * use.
 */
import type { Call } from '../acts/callers.ts';
import { ADOPT } from '../acts/restores.ts';
import { applies } from '../exemptions.ts';
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import { cutoverStepOf, enabledOf, type ReferenceSets, referenceSets, runningOf } from '../reference-phases.ts';
import { HUB, holds, type TokenLedger, tokenToSend } from '../token-ledger.ts';
import type { World } from '../world.ts';
import { assertThat, type Check } from './invariant.ts';

/**
 * After each commit and each change of an agent's state, every verifier accepts every version that a host sends. Hosts
 * that the ledger does not cover, such as those that have not yet applied an assignment, are exempt.
 */
const verifiersAcceptSentVersions: Check = {
  onCommit: (world) => assertContainment(world),
  onAgentState: (world) => assertContainment(world),
};

function assertContainment(world: World): void {
  const ledger = world.tokens?.ledger;
  if (ledger === undefined) return;
  const { snapshot } = world;
  for (const secret of snapshot.currentTokens.keys()) {
    const hosts = heldBy(world, secret);
    // After an adoption, hosts may send the enabled version.
    const enabled = enabledOf(snapshot, secret)?.version ?? [];
    const atHub = acceptedByHub(ledger, snapshot, secret)
      .concat(enabled)
      .map((version) => textOf(snapshot, secret, version));
    const verifiers = [{ name: HUB, accepts: atHub }, ...hosts.filter(({ listens }) => listens)];
    const numberOf = (text: string): number => ledger.values.get(text)?.version ?? 0;
    for (const { name: caller, sends } of hosts) {
      const hasEnded = ledger.hasEnded({ secret, version: numberOf(sends) });
      for (const { name, accepts } of verifiers.filter((verifier) => verifier.name !== caller)) {
        const cause = hasEnded ? 'expired version' : whyExempt(world, ledger, secret, [caller, name]);
        if (!applies(world, 'containment', cause)) continue;
        assertThat(
          accepts.includes(sends),
          'containment',
          () => `${name} accepts ${accepts.map(numberOf)} of ${secret}, but ${caller} sends ${numberOf(sends)}`,
        );
      }
    }
  }
}

/**
 * Returns why the guarantee does not apply to this pair of caller and verifier, or `undefined` if it applies. A host
 * whose assignment a restore has lost does not have to agree with the hub, but it must still agree with the hosts that
 * it agreed with before the restore.
 */
function whyExempt(
  { agents, exemptions }: World,
  ledger: TokenLedger,
  secret: string,
  pair: readonly string[],
): string | undefined {
  const hosts = pair.filter((name) => name !== HUB);
  for (const host of hosts) {
    const cause = exemptions.causeOf(host) ?? ledger.whyUncovered(secret, host);
    if (cause !== undefined) return cause;
  }
  if (pair.every((name) => ledger.lost.peers.has(`${secret} ${name}`))) return undefined;
  return hosts.some((host) => ledger.lost.isLost(host, agents.get(host)?.applied.get(secret)))
    ? 'lost assignment'
    : undefined;
}

/** No verifier refuses a caller that sends the current token of its host. */
const noCallerIsRefused: Check = {
  onCalled: (world, call, status) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined || !applies(world, 'calls', whyCallIsExempt(world, ledger, call))) return;
    const { caller, text, verifier } = call;
    assertThat(
      status !== 401,
      'containment',
      () => `${verifier} refused ${caller.name} with version ${ledger.values.get(text)?.version} of ${caller.secret}`,
    );
  },
};

/** Returns why the verifier may refuse this call, or `undefined` if it must not. */
function whyCallIsExempt(world: World, ledger: TokenLedger, { caller, text, verifier }: Call): string | undefined {
  const { tokenHost, secret } = caller;
  const known = ledger.values.get(text);
  if (known === undefined) return 'unknown token';
  if (ledger.hasEnded(known)) return 'expired version';
  if (tokenHost === undefined) return 'copied token';
  if (tokenToSend(world.agents.get(tokenHost), secret) !== text) return 'replaced in flight';
  if (verifier === HUB && !acceptedByHub(ledger, world.snapshot, secret).includes(known.version))
    return 'not in the phase';
  return whyExempt(world, ledger, secret, [tokenHost, verifier]);
}

/**
 * After an adoption, the hosts that agreed before the restore stay covered. Any other host whose assignment it replaces
 * is no longer covered, because that host may have received the backup's version in the meantime.
 */
const noteAdoption: Check = {
  onCommit: ({ tokens }, before, after, by) => {
    if (tokens === undefined || by?.name.endsWith(ADOPT) !== true) return;
    for (const [key, { revision }] of after.tokenAssignments) {
      const isReplaced = revision !== before.tokenAssignments.get(key)?.revision;
      if (isReplaced && !tokens.ledger.lost.peers.has(key)) tokens.ledger.uncover(key, 'unproven');
    }
  },
};

/**
 * An adoption keeps a second version enabled for a limited time. A leak or the end of that time disables the version
 * even if a host still sends it, so that host is no longer covered.
 */
const noteEndOfAdoptedVersion: Check = {
  onCommit: ({ tokens, agents, hasLostRecords }, before, after, by) => {
    if (!hasLostRecords || by?.name.endsWith('token disable') || by?.name.endsWith(ADOPT)) return;
    for (const [key, { secret, text, enabled_until: untilMs }] of before.tokenVersions) {
      if (untilMs === null || after.tokenVersions.get(key)?.enabled_until !== null || runningOf(before, secret))
        continue;
      for (const machine of agents.values())
        if (tokenToSend(machine, secret) === text) tokens?.ledger.uncover(`${secret} ${machine.name}`, 'deadline');
    }
  },
};

/** Returns the value of this version, or an empty string if it is unknown or destroyed. */
function textOf({ tokenVersions }: StoreSnapshot, secret: string, version: number): string {
  return tokenVersions.get(`${secret} ${version}`)?.text ?? '';
}

/** Every new assignment matches the phase, even for hosts that join or return during a rotation. */
const assignmentsMatchPhase: Check = {
  onCommit: (world, before, after) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined) return;
    for (const [key, row] of after.tokenAssignments) {
      const { secret, host, revision, accept, send } = row;
      if ((before.tokenAssignments.get(key)?.revision ?? 0) >= revision) continue;
      // A host that no longer uses the token gets an empty assignment.
      if (!holds(after, secret, host) && accept === '[]') continue;
      const own = [false, true].map((hasEnded) => referenceSets(after, secret, hasEnded && mayEnd(after, secret)));
      own.push(...setsAfterHandover(world, after, secret));
      own.push(...setsBeforeReturn(after, secret, before.tokenAssignments.get(key)?.send));
      // After a restore, the hub does not assign versions that its trust record lists as revoked or expired, even if
      // the restored phase would include them.
      const trusted =
        own[0]?.accepts.filter(
          (version) => !ledger.revoked.has(textOf(after, secret, version)) && !ledger.hasEnded({ secret, version }),
        ) ?? [];
      if (world.hasLostRecords && trusted.length === 1) own.push({ accepts: trusted, sends: trusted });
      const given = `${inOrder(JSON.parse(accept) as number[])} ${send}`;
      const matchesPhase = own.some(({ accepts, sends }) =>
        sends.some((version) => given === `${inOrder(accepts)} ${version}`),
      );
      const { phase } = runningOf(after, secret) ?? { phase: 'no rotation' };
      assertThat(matchesPhase, 'containment', () => `${host} is given ${given} of ${secret} in ${phase}`);
    }
  },
};

/**
 * Returns the additional assignment that is valid once a handover has expired. In a handover, a rotation in `planned`
 * temporarily accepts the version of the rotation that it has superseded. That version expires on time, even if the hub
 * has not left `planned` yet.
 */
function setsAfterHandover({ hub }: World, snapshot: StoreSnapshot, secret: string): readonly ReferenceSets[] {
  const rotation = runningOf(snapshot, secret);
  const untilMs = enabledOf(snapshot, secret)?.enabled_until ?? Infinity;
  if (rotation?.phase !== 'planned' || hub.hub === undefined || hub.hub.clock.now() < untilMs) return [];
  return [{ accepts: [rotation.from_version], sends: [rotation.from_version] }];
}

/**
 * Returns the additional assignment that is valid in the rollback of a cutover: until the step `returning`, a host may
 * keep the new version if that is the version that it `sent` before.
 */
function setsBeforeReturn(snapshot: StoreSnapshot, secret: string, sent: number | undefined): readonly ReferenceSets[] {
  const rotation = runningOf(snapshot, secret);
  const step = cutoverStepOf(snapshot, secret);
  const awaitsReturn = step !== undefined && step !== 'returning' && step !== 'returned';
  if (rotation?.phase !== 'reverting' || !awaitsReturn || sent !== rotation.to_version) return [];
  return [{ accepts: [rotation.from_version, sent], sends: [sent] }];
}

function inOrder(versions: readonly number[]): readonly number[] {
  return [...versions].sort((a, b) => a - b);
}

/**
 * Whether a version of the secret can expire, because its rotation has a deadline or it is only temporarily enabled.
 */
function mayEnd(snapshot: StoreSnapshot, secret: string): boolean {
  const running = runningOf(snapshot, secret);
  return running === undefined ? enabledOf(snapshot, secret) !== undefined : running.deadline !== null;
}

/** Returns the versions that the hub must currently accept, according to the table in `reference-phases.ts`. */
export function acceptedByHub(ledger: TokenLedger, snapshot: StoreSnapshot, secret: string): readonly number[] {
  const rotation = runningOf(snapshot, secret);
  // Passing `true` leaves out a temporarily enabled version, because no host is assigned to send it.
  if (rotation === undefined) return referenceSets(snapshot, secret, true).accepts;
  const hasEnded = ledger.hasEnded({ secret, version: rotation.from_version });
  return referenceSets(snapshot, secret, hasEnded && rotation.deadline !== null).accepts;
}

/**
 * What one host accepts and sends. It contains the tokens' values, because a restored hub may reuse a version number.
 */
interface Holding {
  readonly name: string;
  readonly listens: boolean;
  readonly accepts: readonly string[];
  readonly sends: string;
}

/** Returns the applied assignments of the running hosts that use the token. Copies of hosts are left out. */
function heldBy({ agents, snapshot }: World, secret: string): readonly Holding[] {
  return [...agents.values()].flatMap(({ name, host, state, listens, tokensToSend }) => {
    const held = state?.durable.assignments.get(secret);
    const sends = tokensToSend.get(secret);
    const status = snapshot.hosts.get(host)?.status;
    const takesPart = name === host && (status === 'active' || status === 'suspended') && holds(snapshot, secret, host);
    if (!takesPart || held === undefined || sends === undefined) return [];
    const accepts = held.accept.map(({ value }) => ('keys' in value ? '' : Buffer.from(value.reveal()).toString()));
    return [{ name, listens, accepts, sends }];
  });
}

export const containmentForTokens: readonly Check[] = [
  noteAdoption,
  noteEndOfAdoptedVersion,
  verifiersAcceptSentVersions,
  noCallerIsRefused,
  assignmentsMatchPhase,
];
