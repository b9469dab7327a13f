/** Errors of credentials that another system checks. */
import { decide, type Remedy, repair } from '../remedies/remedy.ts';
import { HUB_STATUS, input, onHub, option, ROTATION_STATUS, SECRET } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const issuerRows = {
  // --- Issuers
  credential_malformed: [400, 2, 'The credential cannot be used.', 'Provide a single value without spaces, a URL with a password, environment variables or a JSON object: see docs/reference/credential-shapes.md.'],
  issuer_pending: [409, 3, 'The issuer has not created the new version yet.', decide`The rotation stays in the planned phase, and the issuer keeps trying. ${ROTATION_STATUS} shows the cause. To cancel, choose the issuer again: ${option(onHub('secret issuer', SECRET, input('NEW_HOST')))}.` as Remedy, 'retry'],
  issuer_value_missing: [409, 2, 'The hub cannot generate this credential.', 'Create it in the system that checks it, then run `rollcall rotation start SECRET --value-file FILE`.'],
} as const;

/** Errors with which a command or the hub refuses a request about an issuer. */
// biome-ignore format: one row, one line
export const issuerCommandRows = {
  // --- Commands for issuers
  issuer_test_failed: [409, 1, 'The issuer command did not pass the test.', 'Fix the first failed step: see docs/reference/issuers.md#the-command.'],
  issuer_setup_failed: [409, 1, 'The issuer could not be set up.', 'Fix the cause, and repeat the command. The agent keeps its settings.'],
  issuer_setup_incomplete: [409, 3, 'The issuer is configured on the agent, but its setup is incomplete, so a rotation would not work yet.', 'Complete the remaining steps, and then repeat the command to test them.'],
  credential_ambiguous: [400, 2, 'The credential can be interpreted in more than one way.', 'Choose with --secret-field, --database or --literal: see docs/reference/credential-shapes.md.'],
  agents_too_old: [409, 3, 'These agents are too old for this credential or its issuer.', 'Upgrade them first: see docs/operations/upgrade.md.'],
  replicas_too_old: [503, 3, 'This is not possible while the hub is partly upgraded.', repair('hub')`Upgrade or stop the old replicas, and repeat the command. ${HUB_STATUS} shows their versions.` as Remedy, 'retry'],
  issuer_unavailable: [409, 3, 'The hub has no current report from the issuer of this secret (the agent component that creates its credentials).', 'For a database, run `rollcall agent issuer-setup SECRET --env-file FILE` on the issuer’s host. Otherwise add the secret to `issuers` in the configuration of that agent, and restart it. Or choose another host: `rollcall secret issuer SECRET HOST`.', 'retry'],
  issuer_value_refused: [409, 2, 'An operator cannot supply the new value of this secret.', 'Remove --value-file.'],
  issuer_not_possible: [409, 2, 'This secret cannot have an issuer.', 'Import the credential under another name: `rollcall secret import NAME --issuer HOST --file FILE`.'],
  issuer_not_rehearsed: [409, 2, 'A credential that you create by hand cannot be rehearsed.', 'Start a rotation, and roll it back in the observe phase.'],
  not_supported: [409, 1, 'This kind of credential does not support the requested operation.', 'To see how it is rotated, run `rollcall rotation plan SECRET`.'],
} as const;
