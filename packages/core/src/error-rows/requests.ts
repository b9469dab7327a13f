/** Errors of requests, and those that the command line shares with the agent. */
import { type Remedy, repair } from '../remedies/remedy.ts';
import { HUB_STATUS, onHub, option } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const requestRows = {
  // --- Requests
  unauthenticated: [401, 1, 'node token invalid', 'Check that the host is registered and has a valid credential.'],
  host_mismatch: [403, 1, 'The host id in the request does not match the credential.', 'Send the id of the authenticated host, or no id.'],
  not_found: [404, 1, 'No such route or object.', 'Check the name and the address. Operators and hosts have different addresses.'],
  malformed_request: [400, 2, 'Invalid request.', 'Compare the body with docs/reference/protocol.md.'],
  too_large: [413, 2, 'The request is too large.', 'See the limits in docs/reference/protocol.md.'],
  too_many_requests: [429, 1, 'Too many requests.', 'Retry after the delay in the Retry-After header.', 'retry'],
  unavailable: [503, 1, 'The hub cannot answer this safely right now.', repair('hub')`See ${HUB_STATUS}. A change may still have taken effect: check ${option(onHub('audit list'))} before you try again.` as Remedy, 'retry'],
  internal: [500, 1, 'Internal error.', 'Search the process log for the request id.', 'retry'],

  // --- Command line and agent. A detail named `hint` replaces the hint of the row.
  hub_unreachable: [503, 1, 'The hub cannot be reached.', repair('hub')`Check the address and the network. Run ${HUB_STATUS} on the hub's machine to see if the hub is running.` as Remedy, 'retry'],
  hub_answer_unusable: [502, 1, 'The hub sent an unexpected response.', 'Compare `rollcall --version` with the version of the hub, and check that the socket belongs to a hub.'],
  file_unreadable: [400, 2, 'The file cannot be read.', 'Check its path, owner and mode.'],
} as const;

/** Errors that only the sender of a malformed request or command sees. */
// biome-ignore format: one row, one line
export const malformedRequestRows = {
  // --- Malformed requests and commands
  unsupported_media_type: [415, 2, 'The body must be application/json.', 'Send Content-Type: application/json.'],
  report_required: [412, 1, 'The hub does not have the report with this digest.', 'Send the heartbeat again with its body.'],
  usage: [400, 2, 'Invalid command.', 'See --help.'],
} as const;
