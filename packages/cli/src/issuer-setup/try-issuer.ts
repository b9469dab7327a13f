/** Tests the settings of an issuer, with the operations that change nothing. */
import { describeProblem, fillFacts } from '@rollcall/core/internal/remedies';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { Issuer, Remarks } from '@rollcall/platforms/internal/issuers';

/** Throws if the issuer or the application cannot log in. An issuer that is not new may be in the middle of a rotation. */
export async function tryIssuer(
  issuer: Issuer,
  secret: string,
  credential: string | undefined,
  isNew: boolean,
): Promise<Remarks> {
  const versions = credential === undefined ? [] : [{ version: 1, value: credential }];
  const { gaps } = await issuer.usage(versions, {}, () => undefined);
  const warnings = gaps
    // The first matters only after a leak, and the second needs more than one reading.
    .filter(({ code }) => code !== 'sessions_unseen' && code !== 'logins_unseen')
    .map((gap) => ({ ...gap, names: [] }))
    .map((gap) => {
      const { cause, advice } = describeProblem(gap, secret);
      return fillFacts(`${cause} ${advice}`, gap, secret, 0);
    });
  const untested = {
    steps: [],
    warnings: [...warnings, `The steps of a rotation were not tested. Run \`rollcall rotation plan ${secret}\`.`],
  };
  if (credential === undefined) return untested;
  if (!(await issuer.test(credential)))
    throw new Error('the server refuses the application’s login; specify the login that programs currently use');
  // The check would advise disabling the other version.
  if (!isNew && (await issuer.list?.([credential]))?.some(({ isKnown }) => !isKnown)) return untested;
  const obstacle = await issuer.check?.(credential).then(() => undefined, describeError);
  return { steps: obstacle === undefined ? [] : [obstacle], warnings };
}
