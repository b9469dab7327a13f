/** Errors of the agent's listener and of services. */
import { decide, type Remedy, repair } from '../remedies/remedy.ts';
import { AGENT_RELOAD, AGENT_STATUS, input, onHost, onHub, option, SECRET, WITH_REASON } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const serviceRows = {
  // --- Agent: listener and services
  listener_no_credential: [409, 3, 'The agent\'s listener stays closed, because this host has no key with which to authenticate callers.', repair('host')`The listener opens automatically once the agent has received its secrets from the hub. See ${AGENT_STATUS}.` as Remedy],
  listener_no_certificate: [409, 3, 'The agent\'s listener stays closed, because it has no certificate.', repair('host')`The listener opens automatically once the hub issues a certificate. See ${AGENT_STATUS}.` as Remedy],
  listener_certificate_expired: [409, 3, 'The agent\'s listener stays closed, because its certificate has expired or is not valid yet.', 'The agent requests a new one automatically. Check that it can connect to the hub, and compare the clocks of host and hub.'],
  listener_unconfirmed: [409, 3, 'The agent\'s listener stays closed, because the hub has not confirmed this host\'s keys recently.', 'It opens after the next successful heartbeat. Check that the agent can connect to the hub.'],
  probe_failed: [409, 3, 'This host\'s listener accepted an invalid token or rejected a valid one.', repair('host')`Check that this agent is the program that listens at the probed address. Compare the address with the one in ${AGENT_STATUS}.` as Remedy],
  service_unreachable: [503, 1, 'The agent cannot connect to a service that verifies the token.', 'Check that the service is running and that probe_url is correct in the agent configuration.', 'retry'],
  service_timeout: [504, 1, 'A service that verifies the token timed out.', 'Check the load of the service, and probe_url in the agent configuration.', 'retry'],
  service_user_untrusted: [409, 3, 'The agent did not send a token to probe_url, because the process that listens there does not run as a trusted user.', repair('settings')`Find the process with \`ss -ltnpe\`. If it is your service, set probe_user to its user in the agent configuration, and run ${AGENT_RELOAD}. If it is not, stop the process.` as Remedy],
  service_probe_failed: [409, 3, 'A service accepted an invalid token or rejected a valid one.', 'Check that every instance rereads the token file after a change, and that the probed URL or command requires the token.'],
  service_not_reporting: [409, 3, 'A service accepts the token but does not report who uses it.', decide`Check that the proxy has loaded the generated lines, or see docs/guides/connect-a-service.md. If the service cannot report: ${option(onHub('rotation accept', SECRET, 'usage_unreported', '--for', 'service:NAME', ...WITH_REASON))}.` as Remedy],
  service_socket_failed: [500, 1, 'The agent cannot open the socket of a service.', 'See the agent\'s log for the cause. Check that no other program uses the path or address.', 'retry'],
  socket_directory_unsafe: [500, 2, 'Other users can change a directory in the path of a socket, so the agent does not open the socket.', repair('host')`Make that directory writable only by root or the agent's user, or choose another directory. ${onHost('doctor', '--config', input('FILE'))} shows the directory and the fix. The agent retries automatically.` as Remedy, 'retry'],
  check_port_not_held: [500, 1, 'The agent is not listening on a token file\'s check port, where services ask it whether a token is valid. Another program on that port could collect tokens and accept any caller.', 'Run `ss -ltnpe` to see which process listens there, and check the agent\'s log for the cause. If an unknown program uses the port, stop it and follow docs/guides/respond-to-a-leak.md for every token that callers sent there.', 'retry'],
  service_log_unreadable: [500, 1, 'The agent cannot read the access log of a service.', 'Check access_log in the agent configuration, and that the agent may read the file.', 'retry'],
  service_log_malformed: [400, 2, 'A service\'s access log has lines in an unexpected format.', 'Use the generated lines or the format in docs/reference/services.md, and reload the proxy.'],
  service_connections_open: [409, 3, 'A proxy has open connections that may have authenticated with a token that it no longer accepts.', 'Close the connections as described in docs/guides/respond-to-a-leak.md.'],

  // --- Service identities
  identity_not_assigned: [403, 3, 'The service identity is not assigned to this host.', 'Assign it on the hub with `rollcall identity assign IDENTITY HOST`, or remove it from the agent configuration.'],
  workload_socket_failed: [500, 1, 'The agent cannot open a socket of the SPIFFE Workload API.', 'See the agent\'s log for the cause. The socket\'s path must be free, its owner must exist, and other users must not be able to change its directory.', 'retry'],
} as const;

/** Errors that a command prints or the agent logs, but that are never the reported problem of a service. */
// biome-ignore format: one row, one line
export const serviceCommandRows = {
  // --- Configuring services and identities
  listener_not_configured: [409, 3, 'This agent has no listener.', 'Start it with --listen HOST:PORT.'],
  service_probe_unanswered: [409, 3, 'A service gave no usable response, so the agent does not know which tokens it accepts.', 'Check that the service is running and that probe_url or probe_command is correct in the agent configuration.'],
  check_port_unprivileged: [409, 3, 'While the agent is stopped, any local user can listen on a token file\'s check port, and so collect tokens and accept any caller.', 'Use the Unix socket and remove `listen` from the token file, or choose a privileged port (usually below 1024).'],
  relay_tokens_unusable: [409, 3, 'The directory contains no readable tokens.json that specifies a socket.', 'Mount the whole Kubernetes Secret in that directory. In the configuration of the cluster\'s agent, set `probe_url` and omit `content` for the Secret\'s token file. Also check that the secret is assigned to that agent.'],
  relay_listen_failed: [409, 2, 'The relay cannot listen on its socket or port.', 'For the socket, mount a writable emptyDir at its directory. If the port is in use, change it in --port, the startup probe and the Service.'],
  usage_version_unknown: [422, 2, 'The usage report includes a version that this host does not have.', 'Report only the versions listed in tokens.json. The agent still counted the rest of the report.'],
  service_unknown: [404, 2, 'This agent has no such service.', 'See `rollcall service list`. To connect a program, run `rollcall service connect` on a terminal.'],
  service_configured_elsewhere: [409, 2, 'A file that `rollcall service add` did not write already uses this name.', 'Choose another name, or edit that file and run `rollcall agent reload`. Nothing was changed.'],
  proxy_config_unreadable: [400, 2, 'Rollcall cannot find or read the site in the proxy\'s configuration.', 'Pass the main configuration file as --proxy-config, and check the host name and port of --url. Nothing was changed.'],
  proxy_site_conflict: [409, 2, 'The proxy cannot check the token without changing how the site works.', decide`Change the reported line of the proxy's configuration. Or do not check the token in the proxy, and instead start the service with ${option(onHost('run', '--secret', SECRET, '--listen', input('ADDRESS'), '--to', input('ADDRESS'), '--', input('PROGRAM')))}.` as Remedy],
  proxy_site_harmed: [409, 3, 'The lines that Rollcall generated for the proxy do not match the site\'s current configuration.', 'Repeat `rollcall service add NAME --secret SECRET` with the same flags, make the edits that it prints, and reload the proxy.'],
  drop_in_ignored: [409, 2, 'The running agent does not read this drop-in file.', 'Set --config to the file that the agent was started with. If the agent runs an earlier release, upgrade and restart it. Nothing was changed.'],
  malformed_identity: [400, 2, 'Invalid service identity.', 'Use /service/NAME, where NAME has 1 to 55 characters of a-z 0-9 -.'],
  identities_full: [409, 1, 'The host already has the maximum number of service identities.', 'Remove one first: `rollcall identity unassign IDENTITY HOST`.'],
} as const;
