/** Errors of `rollcall service connect` and `rollcall service remove`. No agent reports them. */
// biome-ignore format: one row, one line
export const connectRows = {
  // --- Connecting a unit
  unit_strangers_admitted: [409, 1, 'Behind the wrapper, the program took other hosts for local callers, so Rollcall undid the change.', 'Make the program require a password from loopback too, and repeat the command. Or connect the unit without --listen, --hold and --to.'],
  unit_socket_lost: [409, 1, 'Moving the port also closed a UDP port or Unix socket of the program, so Rollcall undid the change.', 'Move only its TCP port in its configuration, and name the new address with --to. Or connect the unit without --listen, --hold and --to.'],
  unit_unknown: [404, 2, 'systemd has no such service.', 'See `systemctl list-units --all --type=service`. Write a file with a slash, as in ./app.env. Without systemd, start the program with `rollcall run`.'],
  unit_unsupported: [409, 2, 'Rollcall cannot connect this unit in that way.', 'Keep its secret in a file, and connect both without further flags: `rollcall service connect UNIT FILE`.'],
  unit_file_foreign: [409, 2, 'A user unit can have only files that its user may read, and that belong to that user or that you name yourself.', 'Check the path, where its links point, and its owner and mode. Then repeat the command.'],
  unit_needs_wrapper: [409, 2, 'The unit needs `rollcall run` for this.', 'Repeat the command without --unwrap.'],
  unit_secret_missing: [409, 2, 'The unit and its files have no secret of this host.', 'Add the path of the file that the program reads. `rollcall secret scan SECRET` on the hub finds it. If a server keeps only a hash, add --secret NAME, --check and --set-command. To pass a secret in a variable, add --secret NAME.'],
  unit_file_may_be_data: [409, 2, 'The secret is only in a file that may contain data, which a rotation would overwrite.', 'If the program reads its settings from that file, add its path to the command.'],
  unit_port_unclear: [409, 2, 'Rollcall cannot move the program to another port.', 'Set a loopback address such as 127.0.0.1:8081 in its configuration, and do not restart it. Then repeat the command with --to and that address.'],
  unit_change_undone: [409, 1, 'The change failed, and the unit is as it was before.', 'Fix the cause, and repeat the command. Its log has the details.'],
  unit_down: [500, 1, 'The unit has its previous configuration again, but DOES NOT WORK.', 'Read its log now, fix the cause, and restart it.'],
  unit_connected_down: [500, 1, 'The unit is connected, but DOES NOT WORK since its restart.', 'Read its log now, fix the cause, and restart it. To disconnect it, run `rollcall service remove UNIT`.'],
  key_still_needed: [409, 3, 'The program would lose a key that its data may need, so nothing was connected.', 'Re-encrypt its data as docs/reference/key-gate.md describes. If no data needs the key, add --drop-old-key.'],
  unit_port_moved: [409, 1, 'Without its wrapper, the program still listens at the address of --to, so the wrapper is back.', 'Move the program back to its former port in its configuration. Do not restart it. Then repeat the command.'],
  unit_depends: [409, 2, 'A connected unit needs this file or grant.', 'Remove the unit instead: `rollcall service remove UNIT`.'],
  unit_rotating: [409, 3, 'A rotation is running, and without Rollcall the program would not accept the right versions.', 'Finish the rotation or roll it back. To remove the unit anyway, add --force to `rollcall service remove UNIT`.'],
  unit_turn_held: [409, 3, 'Another instance of this service has not come back from its restart for ten minutes, so nothing was changed.', 'On that host, repair and restart the unit, or stop it. If the host is gone, run `rollcall host suspend HOST`. Then repeat the command.'],
  unit_check_unclear: [409, 3, 'The program may check a token, and would then refuse callers during a rotation.', 'Connect it by its name, with --listen and the place of the token: see docs/guides/connect-a-service.md.'],
  unit_serves_tls: [409, 2, 'The server terminates TLS itself, so --listen without its key would break every HTTPS request. Nothing was changed.', 'Add --tls-key with the private key file of the server. Or run `rollcall service connect UNIT` on a terminal, without --listen or other flags. It asks for a command that tests the token.'],
  unit_client_certificates: [409, 2, 'The server asks its callers for client certificates, which a front cannot pass on. Nothing was changed.', 'Use a coordinated cutover instead: connect the server with --check and without --listen, and run `rollcall secret policy SECRET --switch together` on the hub.'],
  unit_tls_unsupported: [409, 2, 'A front cannot serve every TLS caller of this server. Nothing was changed.', 'Use a coordinated cutover instead: connect the server with --check and without --listen, and run `rollcall secret policy SECRET --switch together` on the hub.'],
  front_failed: [409, 1, 'The front did not work with this server, so the unit is as before.', 'Read `journalctl -u "rollcall-front-*"`, correct the flags, and repeat the command.'],
  on_demand_unsupported: [409, 2, 'The front of this unit cannot run only around its restarts.', 'Repeat the command without --on-demand.'],
  // --- Connecting a server with a check
  check_unusable: [409, 3, 'The command of --check does not succeed with the current secret, so nothing was changed.', 'Make sure that the server is running. The command gets the value in the file $SECRET_FILE, runs as the user of the unit, and must exit with 0.'],
  set_command_unsettled: [409, 3, 'The server may accept another value than the current one, and only its set command can change that.', 'Run `rollcall service check`. After a set command has timed out, the agent watches the server for a day. To remove it anyway, add --force, which keeps the file with the stored values.'],
  check_unsupported: [409, 2, 'Rollcall cannot use this check, secondary or set command for the program.', 'See docs/reference/checks.md.'],
  secondary_unproven: [409, 3, 'The server did not accept a trial token in its secondary, so the change was undone.', 'Check that --secondary names the file, variable or list from which the server reads its second token.'],
  usage_metric_unproven: [409, 3, 'The metric does not count the requests that use the secondary token, so nothing was connected.', 'Look up the counter on the server\'s page of metrics, and repeat the command with its name and labels. Or leave out --usage-metric.'],
} as const;
