/** A host moves from X25519 to X-Wing and never back, and challenges do not show which of the two it has. */
import type { ChallengeAnswer, KeyProofBody } from '@rollcall/protocol';
import { readJson } from '../machines/exchange.ts';
import { pinOf } from '../reference-recovery.ts';
import { assertThat, type Check } from './invariant.ts';

const X25519_BYTES = 32;
const X_WING_ENC_BYTES = 1_120;

const pinsOnlyMoveForward: Check = {
  onCommit: ({ coverage }, before, after, by) => {
    // A restore or an attacker in the database may bring an old row back.
    if (by === undefined) return;
    for (const [host, fingerprint] of after.pins) {
      if ((before.pins.get(host) ?? fingerprint) === fingerprint) continue;
      const [wasOld, isOld] = [before, after].map((at) => pinOf(at, host)?.public?.length === X25519_BYTES);
      if (wasOld && !isOld) coverage.note('an X25519 pin was replaced by X-Wing');
      assertThat(wasOld || !isOld, 'sealed delivery', () => `the pin of ${host} went back to X25519`);
    }
  },
};

const agentsOnlyRotateToXWing: Check = {
  onRequest: (_world, { host }, { path, body }) => {
    if (path !== '/v1/key-proof' || body === undefined) return;
    const { suite = 'x-wing' } = (readJson(body) as KeyProofBody).nextKey ?? {};
    assertThat(suite === 'x-wing', 'sealed delivery', () => `${host} rotates to a key of the suite ${suite}`);
  },
};

const challengesHideTheSuite: Check = {
  onAnswered: (_world, { request }, { status, body }) => {
    if (request.path !== '/v1/challenge' || status !== 200) return;
    const { length } = Buffer.from((readJson(body) as ChallengeAnswer).challenge.enc, 'base64url');
    assertThat(length === X_WING_ENC_BYTES, 'uniform refusal', () => `a challenge has an enc of ${length} bytes`);
  },
};

export const noDowngrade: readonly Check[] = [pinsOnlyMoveForward, agentsOnlyRotateToXWing, challengesHideTheSuite];
