/** Errors of pools, ephemeral hosts and limited operators. */
// biome-ignore format: one row, one line
export const poolRows = {
  // --- Pools
  pool_unknown: [404, 2, 'There is no such pool.', 'List the pools with `rollcall pool list`.'],
  pool_exists: [409, 3, 'A pool with this name already exists.', 'Change it with `rollcall pool set POOL`, or choose another name.'],
  pool_invalid: [400, 2, 'A setting of the pool is invalid.', 'Correct the setting: see `rollcall pool add --help`.'],
  pool_full: [409, 3, 'The pool would exceed its maximum number of hosts.', 'Raise the maximum: `rollcall pool set POOL --max-hosts N`.'],
  pool_not_empty: [409, 3, 'The pool still contains hosts.', 'Remove the hosts, or take them out of the pool: `rollcall pool set POOL --remove-hosts HOST`.'],
  pool_not_ephemeral: [409, 3, 'Only the hosts of an ephemeral pool can leave or expire.', 'Run `rollcall pool set POOL --expire-after 10m`, or remove the host with `rollcall host remove HOST`.'],
  host_not_in_pool: [409, 3, 'The host is not in this pool.', 'List the members with `rollcall host list --pool POOL`.'],
  host_forgotten: [409, 3, 'The host can no longer use its existing key to return to its pool. It must join again.', 'An agent with a pool token or JWT in its settings joins again automatically. Otherwise, run `rollcall agent join FILE` with a current pool token.'],
  return_refused: [401, 1, 'The hub does not let this host return to its pool.', 'See the cause and the fix on the hub: `rollcall pool show POOL`. The agent keeps trying.'],
  out_of_scope: [403, 3, 'This operator token is limited to certain pools and secrets, and the request is outside those limits.', 'Ask an operator whose token has no such limits. An admin can see the limits with `rollcall operator list`.'],
  state_copied: [409, 3, 'The agent’s state was copied from another machine, probably as part of an image that was built after the agent had joined.', 'Build the image without the state directory, and evict the original host, whose key is in the image. If this is the original machine, delete the file shown with this error.'],
} as const;
