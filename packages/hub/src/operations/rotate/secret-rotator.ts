/**
 * The rotator for every stored secret except the master key. A rotator supplies the rotation engine with the
 * observations and writes for one subject. This one wraps `tokenRotator`, which implements the basic rotation of a
 * shared token. Each method adds, in a fixed order, the rules for a hub that was restored from a backup, for keys that
 * encrypt stored data, for policies, and for cutovers (switches in which all hosts change at the same moment).
 */
import { assertNoRestoreGap, type Batch } from '@rollcall/core/rotation';
import { findRestoreGap } from '../../continuity/lost-changes/restore-gap.ts';
import type { Rotator } from '../../secrets/rotation/rotator.ts';
import { tokenRotator } from '../../secrets/shared-tokens/token-rotator.ts';
import { recordLeak } from '../../secrets/versions/exposures.ts';
import { assertKeyGate, assertMayHaveDeadline, guardStart } from '../encryption-key/guard-data.ts';
import { wakeIssuer } from '../issued-login/steps/await-issuer.ts';
import { askIssuer, findRoomStep } from '../issued-login/steps/obtain-value.ts';
import { startNextPass } from '../issued-login/steps/second-pass.ts';
import {
  addRestoreGap,
  checkRestoreGap,
  describeUnreported,
  mayHideLostSwitch,
  type RestoredView,
} from './after-restore.ts';
import { addPolicy, isReady, readRunPolicy, recordCommandedSwitch, switchesHosts } from './apply-policy.ts';
import { rollBackSecret } from './prepare-rollback.ts';
import { addCutover, beginCutoverIfDue, type CutoverView, findCutoverStep } from './run-cutover.ts';
import { addEnding, type EndingView, findEndingStep } from './run-ending.ts';

export const secretRotator: Rotator<RestoredView & EndingView & CutoverView> = {
  ...tokenRotator,

  takesValue: true,

  // These do nothing for a secret without an issuer.
  awaitedValue: { request: askIssuer, findStep: findRoomStep, remind: wakeIssuer },
  startNext: startNextPass,

  async check(hub, db, latest, requested) {
    const input = await guardStart(hub, db, latest, requested);
    await checkRestoreGap(hub, db, input);
    return tokenRotator.check(hub, db, latest, input);
  },

  async start(hub, tx, latest, requested) {
    const input = await guardStart(hub, tx, latest, requested);
    const gap = await checkRestoreGap(hub, tx, input);
    const started = await tokenRotator.start(hub, tx, latest, input);
    const details = { ...started.details, ...describeUnreported(gap) };
    if (started.rotation.reason === requested.reason) return { ...started, details };
    // The leak of an encryption key starts a planned rotation. Its row does not show the leak, so record that
    // separately.
    await recordLeak(hub, tx, input.secret, started.rotation.to - 1);
    return { ...started, details: { ...details, because: requested.reason } };
  },

  async view(hub, db, rotation) {
    const policy = await readRunPolicy(hub, db, rotation);
    // Read the restore gap (the hosts that have not reported since a restore) before the hosts. Otherwise a host that
    // reports in between could be missing from the gap while the view still contains its report from the backup.
    const gap = await findRestoreGap(hub, db, rotation.secret, rotation);
    const observed = addRestoreGap(await tokenRotator.view(hub, db, rotation), gap);
    const withEnding = await addEnding(hub, db, observed);
    const withPolicy = await addPolicy(hub, db, withEnding, policy);
    return addCutover(hub, db, withPolicy);
  },

  async findOwnStep(hub, tx, view) {
    if (view.cutover !== undefined) return findCutoverStep(hub, tx, secretRotator, view);
    return (await tokenRotator.findOwnStep?.(hub, tx, view)) ?? findEndingStep(hub, tx, view);
  },

  planBatch(view, nowMs, heartbeatMs) {
    const emptyBatch: Batch = { kind: 'switch', participants: [], canary: view.rotation.canary };
    if (view.cutover !== undefined) return emptyBatch;
    const batch = tokenRotator.planBatch(view, nowMs, heartbeatMs);
    const isOutsideHours = view.opensMs !== undefined;
    return isOutsideHours && switchesHosts(batch) ? emptyBatch : batch;
  },

  continuesAutomatically: (view) => view.heldUntilMs === undefined && isReady(view),

  async enter(hub, tx, view, after) {
    await beginCutoverIfDue(hub, tx, after);
    await recordCommandedSwitch(hub, tx, view, after);
    assertKeyGate(hub, view.rotation, after);
    await tokenRotator.enter(hub, tx, view, after);
  },

  rollBack: (hub, tx, view, input) => rollBackSecret(hub, tx, secretRotator, view, input),

  async reissue(hub, tx, view, options) {
    return !(await mayHideLostSwitch(hub, tx, view.rotation)) && tokenRotator.reissue(hub, tx, view, options);
  },

  decideDeadline(hub, view, input) {
    assertMayHaveDeadline(hub, view.rotation.secret);
    const change = tokenRotator.decideDeadline(hub, view, input);
    const { reason, excluded: exclude } = change.rotation;
    if (view.restoreGap !== undefined) assertNoRestoreGap(view.restoreGap, { reason, exclude });
    return change;
  },
};
