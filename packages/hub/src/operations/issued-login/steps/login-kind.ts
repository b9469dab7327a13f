/** The steps that an issuer adds to a rotation. Each does nothing for a secret without one. */
import { RollcallError } from '@rollcall/core/errors';
import type { RotationKind } from '../../../secrets/rotation/kind.ts';
import type { TokenView } from '../../../secrets/shared-tokens/view-token.ts';
import { wakeIssuer } from './await-issuer.ts';
import { askIssuer, findRoomStep } from './obtain-value.ts';
import { startNextLeg } from './way-back.ts';

export function withIssuer(kind: RotationKind<TokenView>): RotationKind<TokenView> {
  return {
    ...kind,
    awaitedValue: { request: askIssuer, findStep: findRoomStep, remind: wakeIssuer },
    startNext: startNextLeg,

    assertMayRollBack({ issuer, rotation }) {
      // After a restore, an issuer that holds a later version has probably ended the old one.
      if (issuer?.evidence?.unknown?.some(({ isHeld }) => isHeld))
        throw new RollcallError('version_revoked', { version: rotation.from });
    },
  };
}
