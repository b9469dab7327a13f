/**
 * Defines blockers: the reasons why a phase of a rotation cannot end yet. Some need only time, and others need a fix. A
 * blocker is a code with details, from which the commands build a sentence and a remedy.
 */

export interface Blocker extends Reason {
  /**
   * What the blocker is about: a host, a service of a host, a caller, a replica of the hub or a network address. If it
   * is none of these, this is the name of the secret, `registry` or `hub`.
   */
  readonly who: string;
  readonly sinceMs: number;
}

/** A blocker code with the details for its message. */
export interface Reason {
  readonly code: BlockerCode;
  readonly version?: number;
  /** The time of the last relevant event: the last heartbeat of an offline host, or the last use of an old version. */
  readonly atMs?: number;
  /** When the blocker clears if the old version is not used again. */
  readonly untilMs?: number;
  /** The address of the caller that used the old version. `userAgent` is its name. */
  readonly address?: string;
  readonly userAgent?: string;
  readonly tokenFile?: string;
  /** The path of that token file, if it is a managed file. */
  readonly path?: string;
  /** The host whose instance must restart or recover before the program of this token file can restart. */
  readonly waitsFor?: string;
  /**
   * The path or process name of a copy of the old version, a path that could not be searched, or an issuer's error.
   * Together with `tokenFile`, it is the cause of that file's problem.
   */
  readonly place?: string;
  readonly pid?: number;
  /** How many more copies are on the host. */
  readonly more?: number;
  /** Those of the further copies that the host has listed. */
  readonly others?: { readonly place: string; readonly pid?: number }[];
  /** The error code that the host reported. */
  readonly problem?: string;
  /** The version has leaked, so its caller or holder may be the intruder. */
  readonly isLeaked?: boolean;
}

export type BlockerCode =
  // The host cannot participate in its current state.
  | 'host_not_joined'
  | 'host_suspended'
  | 'host_key_missing'
  | 'host_data_damaged'
  | 'host_offline'
  | 'certificate_not_presented'
  | 'host_ahead'
  | 'host_cloned'
  | 'delivery_refused'
  // The host can participate, but has not finished.
  | 'report_missing'
  | 'switch_pending'
  | 'version_unused'
  | 'switched_back'
  | 'disable_unconfirmed'
  | 'release_unconfirmed'
  | 'token_file_outdated'
  | 'token_file_not_reloaded'
  | 'restart_waiting'
  | 'instance_down'
  // Verifiers: what their listeners accept, and who uses the old version there.
  | 'listener_closed'
  | 'listener_not_probed'
  | 'probe_unanswered'
  | 'any_token_accepted'
  | 'version_rejected'
  | 'version_accepted'
  | 'old_version_not_restored'
  | 'usage_unknown'
  | 'old_version_used'
  | 'old_version_counted'
  | 'quiet_window'
  // Services: programs on hosts that check the token.
  | 'service_missing'
  | 'service_not_probed'
  | 'usage_unreported'
  // Cutovers.
  | 'cutover_pending'
  | 'cutover_drains'
  | 'cutover_start_untestable'
  | 'set_command_pending'
  | 'set_command_failed'
  | 'set_command_excluded'
  // Issuers: what the system that checks a credential reports.
  | 'issuer_gone'
  | 'issuer_silent'
  | 'issuer_report_pending'
  | 'issuer_problem'
  | 'issued_value_unusable'
  | 'login_test_pending'
  | 'new_login_refused'
  | 'old_login_connected'
  | 'revoke_by_hand'
  | 'agent_outdated'
  // Keys that sign or encrypt.
  | 'delivery_unconfirmed'
  | 'signatures_valid'
  | 'reencryption_missing'
  | 'reencryption_stopped'
  | 'reencryption_pending'
  | 'reencryption_running'
  | 'reencryption_failed'
  | 'old_key_needed'
  // Copies of the old version on hosts.
  | 'scan_pending'
  | 'scan_timed_out'
  | 'path_unreadable'
  | 'many_paths_unreadable'
  | 'copy_found'
  | 'many_copies'
  // Rotating the certificate authority.
  | 'bundle_outdated'
  | 'certificate_outdated'
  | 'clock_unsynchronized'
  | 'certificate_files_outdated'
  | 'certificate_probe_failed'
  | 'old_certificate_served'
  | 'old_certificates_valid'
  // The hub.
  | 'hub_not_probed'
  | 'hub_probe_failed'
  | 'replica_missing'
  | 'replica_silent'
  | 'replica_outdated'
  | 'trust_record_unwritable'
  // Disabling an auth method.
  | 'host_token_denied'
  | 'host_token_unused'
  | 'host_token_used'
  | 'host_token_accepted'
  | 'mtls_denied'
  | 'mtls_unused'
  | 'shared_token_used'
  | 'shared_token_accepted'
  // A pool as a whole.
  | 'pool_expiry_paused'
  | 'pool_hosts_returning'
  // The rotation as a whole.
  | 'deadline_pending'
  | 'return_pending'
  | 'empty_registry'
  | 'token_unassigned';

/** The blockers that clear when enough time has passed. A healthy rotation can have some of them for days. */
const waitsForTime = [
  'quiet_window',
  'signatures_valid',
  'reencryption_pending',
  'deadline_pending',
  'return_pending',
  'pool_hosts_returning',
  'old_certificates_valid',
] as const;
export type TimedCode = (typeof waitsForTime)[number];

/** The blockers that clear without an operator, unless they report an error. */
export const clearsByItself: ReadonlySet<string> = new Set<BlockerCode>([
  ...waitsForTime,
  'bundle_outdated',
  'certificate_files_outdated',
  'certificate_outdated',
  'cutover_pending',
  'delivery_unconfirmed',
  'disable_unconfirmed',
  'hub_not_probed',
  'issuer_report_pending',
  'listener_not_probed',
  'login_test_pending',
  'reencryption_running',
  'release_unconfirmed',
  'replica_outdated',
  'report_missing',
  'restart_waiting',
  'scan_pending',
  'service_not_probed',
  'set_command_pending',
  'switch_pending',
  'token_file_not_reloaded',
  'token_file_outdated',
  'usage_unknown',
  'version_unused',
]);

/** Returns whether the blocker waits for something other than a period of time. */
export function isActionable({ code }: Reason): boolean {
  return !(waitsForTime as readonly string[]).includes(code);
}

/** Returns the fields that identify a token file in a blocker. */
export function nameFile({
  name,
  path,
}: {
  readonly name: string;
  readonly path?: string | undefined;
}): Pick<Reason, 'tokenFile' | 'path'> {
  return { tokenFile: name, ...(path && { path }) };
}
