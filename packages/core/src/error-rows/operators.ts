/** Errors of operators, their sign-in and the audit log. */
// biome-ignore format: one row, one line
export const operatorRows = {
  // --- Operators
  operator_exists: [409, 1, 'An operator with this name already exists.', 'Choose another name, or run `rollcall operator rotate-token NAME` to issue a new token for the existing operator.'],
  operator_unknown: [404, 1, 'No such operator.', 'See `rollcall operator list`.'],
  role_too_low: [403, 1, 'Your role does not allow this.', 'Ask an operator who has the required role.'],

  // --- Dashboard
  webhook_off: [409, 2, 'This hub has no webhook configured for notifications.', 'Set `webhook_url_file`, or `hub.webhookSecret` in the Helm chart, and restart the hub.'],
  webhook_failed: [502, 1, 'A webhook receiver did not accept the test notification.', 'Repair the receiver, or its line in `webhook_url_file`. The hub needs no restart.'],
  dashboard_off: [409, 2, 'This hub does not serve the dashboard.', 'Set `dashboard: 127.0.0.1:7446` in its configuration file, or start it with --dashboard. If that is set, `rollcall hub status` shows why the dashboard is off.'],
  origin_refused: [403, 1, 'The dashboard does not accept requests for this host name, or from this origin.', 'Open it at dashboard_url, or at localhost if that is not set. A proxy must pass the Host header on unchanged.'],
  sign_in_refused: [401, 1, 'The link has expired or was already used.', 'Create a new one: `rollcall dashboard`.'],
  already_signed_in: [409, 1, 'This browser is signed in under another name.', 'Reload the page to stay signed in. To change names, sign out and open the link again.'],
  session_not_allowed: [403, 1, 'A dashboard session can make only the changes that the dashboard offers.', 'Use the command line for this change.'],
  oidc_failed: [502, 1, 'The sign-in at the identity provider failed.', 'Try again. The hub’s log shows the reason. Or sign in with a link: `rollcall dashboard`.'],
  oidc_no_role: [403, 1, 'Your account has no role in Rollcall.', 'Ask an admin to add one of your groups to oidc_roles.'],
  oidc_groups_omitted: [403, 1, 'The identity provider left out your groups, because you have too many.', 'Ask an admin to use app roles: docs/operations/sign-in.md#microsoft-entra-id.'],
  file_loose_mode: [500, 2, 'Other users can read a file that contains a secret.', 'Run `chmod 600` on the file. If another user may have read it, replace the secret.'],

  // --- Audit log
  audit_checkpoint_invalid: [400, 1, 'The audit checkpoint is damaged, or no accepted hub key signed it.', 'Use the hub-root file of this hub. If its keys were rotated after the export, use a copy from before that rotation.'],
  audit_checkpoint_unavailable: [503, 1, 'The hub has no audit checkpoint right now.', 'Try again. After a restore, run `rollcall hub accept-restore` first.', 'retry'],
  audit_export_invalid: [400, 1, 'The export does not match its audit checkpoint.', 'Export the log again. If that fails too, records were changed or lost. Unless a restore explains it, treat the hub as compromised.'],
  audit_export_unrecognized: [400, 1, 'The file is not an audit export, or its first line is damaged.', 'Pass the unchanged file that `rollcall audit export` wrote. To check a rotation report, pass it with --report.'],
  audit_log_differs: [409, 1, 'The audit log differs from the one that a host observed earlier.', 'Unless a restore explains it, treat the hub as compromised. Keep the export and the host’s status as evidence.'],
  audit_log_rewritten: [409, 1, 'The hub signed an audit log that contradicts an earlier one.', 'Save `rollcall agent status --json` as evidence. Unless a restore explains it, treat the hub as compromised. After a restore, see `rollcall audit reset --help`.'],
  audit_log_truncated: [409, 1, 'The hub signed an audit log that is shorter than an earlier one.', 'Save `rollcall agent status --json` as evidence. Unless a restore explains it, treat the hub as compromised. After a restore, see `rollcall audit reset --help`.'],
  audit_log_withheld: [409, 1, 'The hub has not provided proof that its audit log is unchanged.', 'Run `rollcall hub status` on the hub. If the hub was downgraded to version 0.1.0, upgrade it. If the hub is healthy and up to date, treat it as compromised.'],
  audit_records_archived: [409, 1, 'The audit records of this rotation are archived.', 'Add --archive with every archive since the start of the rotation, oldest first. `rollcall audit list --action audit.archived` lists them.'],
  audit_report_differs: [409, 1, 'The report does not match the audit log.', 'Do not rely on this file. Create the report again with `rollcall rotation report ROTATION`, and compare the two.'],
  audit_report_uncovered: [400, 1, 'The export lacks records that the report needs.', 'Use an export from the same hub that is newer than the report. Pass every archive since the start of the rotation to --archive.'],
  audit_report_unrecognized: [400, 1, 'The file is not a rotation report that this release can read.', 'Pass the unchanged file that `rollcall rotation report ROTATION` wrote. A browser changes a page when it saves it.'],
  audit_reset_invalid: [400, 2, 'The audit reset is damaged, is for another log, or was not signed by the hub root.', 'Start again with `rollcall audit checkpoint`.'],
} as const;
