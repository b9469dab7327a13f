/** What Rollcall promises for an issued credential, judged by the vendor's own state. */
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { applies } from '../exemptions.ts';
import { assertThat, type Check } from '../invariants/invariant.ts';
import { isOver, lacksValue } from '../machines/store-snapshot.ts';
import { SECRET, type Site, textOf } from './site.ts';

/** The hub reads its clock some statements before it commits. */
const TRANSACTION_MS = 2_000;

/** Each caller, and the value that it sends. Programs keep running while their agent is down. */
export function listCallers({ world, store }: Site): (readonly [string, string | undefined])[] {
  const hosts = [...world.agents.values()].map(({ name, tokensToSend }) => [name, tokensToSend.get(SECRET)] as const);
  return [...hosts, ['a reader of the store', store.latest]];
}

export function issuerChecks(site: Site): readonly Check[] {
  return [
    notePhases,
    vendorAcceptsCallers(site),
    lateValueLeavesTime,
    endedVersionIsRefused(site),
    valuesStaySealed(site),
  ];
}

const notePhases: Check = {
  onCommit: (world, before, after) => {
    const former = before.tokenRotations.get(SECRET);
    const rotation = after.tokenRotations.get(SECRET);
    if (rotation === undefined || (former?.id === rotation.id && former.phase === rotation.phase)) return;
    const { reason, from_version, to_version, phase } = rotation;
    world.record(`rotation ${from_version} to ${to_version} (${reason}): ${phase}`);
    world.coverage.note(`issued, ${reason}: ${phase}`);
  },
};

/** Only a deadline may cut off a caller, and the deadline of the current version counts only once it has a successor. */
function vendorAcceptsCallers(site: Site): Check {
  const { world, vendor } = site;
  const deadlines = new Map<string | undefined, number>();
  const expire = (value: string | undefined, atMs: number) =>
    deadlines.set(value, Math.min(atMs, deadlines.get(value) ?? atMs));
  return {
    onCommit: (_world, _before, after) => {
      const rotation = after.tokenRotations.get(SECRET);
      if (rotation === undefined || rotation.deadline === null || isOver(rotation)) return;
      const stays = textOf(after, lacksValue(after, rotation) ? rotation.from_version : rotation.to_version);
      for (const [, value] of listCallers(site)) if (value !== stays) expire(value, rotation.deadline);
      // Callers of a superseded rotation must return earlier, so that they have time to switch again.
      for (const { text, enabled_until: untilMs } of after.tokenVersions.values())
        if (untilMs !== null) expire(text, untilMs);
    },
    onStep: (_world, hub) => {
      assertThat(vendor.working.length > 0, 'containment', () => 'the vendor accepts no key at all');
      for (const [caller, value] of listCallers(site)) {
        const key = vendor.find(value);
        const hasExpired = hub.clock.now() >= (deadlines.get(value) ?? Number.POSITIVE_INFINITY);
        if (!applies(world, 'calls to the vendor', hasExpired ? 'expired version' : undefined)) continue;
        assertThat(key?.works === true, 'containment', () => `${caller} sends ${key?.id}, which the vendor refuses`);
      }
    },
  };
}

const lateValueLeavesTime: Check = {
  onCommit: ({ hub, knobs, coverage }, before, after) => {
    const former = before.tokenRotations.get(SECRET);
    const rotation = after.tokenRotations.get(SECRET);
    if (former === undefined || rotation?.id !== former.id || rotation.deadline === null) return;
    if (!lacksValue(before, former) || rotation.phase !== 'accept') return;
    const nowMs = hub.time?.now() ?? 0;
    if (nowMs > (former.deadline ?? nowMs)) coverage.note('a value arrived after its deadline');
    const leftMs = rotation.deadline - nowMs;
    const isEnough = leftMs >= shortestDeadlineMs(knobs.heartbeatMs) - TRANSACTION_MS;
    assertThat(isEnough, 'hub clock', () => `hosts get ${leftMs} ms to switch to a new value`);
  },
};

function endedVersionIsRefused({ vendor }: Site): Check {
  return {
    onCommit: (_world, before, after, by) => {
      const former = before.tokenRotations.get(SECRET);
      const rotation = after.tokenRotations.get(SECRET);
      if (former === undefined || rotation?.id !== former.id || isOver(former) || !isOver(rotation)) return;
      // These commands close a rotation from a backup. The end of the run judges what they leave behind.
      if (/(?:adopt|accept-restore)$/.test(by?.name ?? '')) return;
      const key = vendor.find(textOf(before, rotation.phase === 'done' ? rotation.from_version : rotation.to_version));
      assertThat(key?.works !== true, 'proof by use', () => `the rotation is ${rotation.phase}, but ${key?.id} works`);
    },
  };
}

function valuesStaySealed({ vendor }: Site): Check {
  const assertAbsent = (where: string, content: Uint8Array | string = ''): void => {
    const bytes = Buffer.from(content);
    const found = vendor.keys.find(({ value }) =>
      (['utf8', 'hex', 'base64url'] as const).some((form) => bytes.includes(Buffer.from(value).toString(form, 0, 30))),
    );
    assertThat(found === undefined, 'sealed delivery', () => `${where} contains ${found?.id}`);
  };
  return {
    onRequest: (_world, { name }, { headers, tokens, body }) => {
      assertAbsent(`a header of ${name}`, JSON.stringify([headers, tokens]));
      assertAbsent(`a request of ${name}`, body);
    },
    onAnswered: ({ coverage }, { request }, { status, body }) => {
      assertAbsent(`a response to ${request.path}`, body);
      if (!request.tokens.some((token) => vendor.find(token))) return;
      assertThat(status !== 200, 'no trust from a bearer', () => "the hub took the vendor's key as a credential");
      if (status === 401) coverage.note("the hub refused the vendor's key");
    },
    onLog: (_world, line) => assertAbsent('a log line', line),
  };
}
