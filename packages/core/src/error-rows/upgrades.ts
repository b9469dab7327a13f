/** Errors of upgrades. */
// biome-ignore format: one row, one line
export const upgradeRows = {
  // --- Upgrades
  agent_too_old: [400, 3, 'The agent is too old for this hub.', 'Upgrade Rollcall on the host and restart the agent. The host does not have to join again.'],
  database_not_converted: [409, 2, 'The database still has the format of an earlier release.', 'Run `rollcall hub start` once, which saves a copy and converts the database. Then repeat the command.'],
  database_not_convertible: [409, 2, 'The database from the earlier release contains a rule that this release cannot apply. Nothing was changed.', 'Change the rule while running the previous release of the hub, then upgrade. See docs/operations/upgrade.md.'],
  release_invalid: [400, 2, 'The release is malformed or does not match its manifest.', 'Sign it with a version such as 1.2.3, then add it again. See `rollcall release sign --help`.'],
  release_key_invalid: [400, 2, 'The file does not contain the expected release key.', 'Sign with the private key from `rollcall release keygen FILE`. Give hosts the .pub file.'],
  release_key_missing: [409, 3, 'The agent has no release key, so it does not upgrade itself.', 'Set release_key_file on the host and restart the agent, or install the new package.'],
  release_key_unsafe: [409, 3, 'Other users can change the release key file, so the agent does not trust it.', 'Check the keys in release_key_file. Then run `chown root` and `chmod 644` on it.'],
  release_not_newer: [409, 3, 'The release is not newer than the running agent.', 'The hub cannot downgrade hosts. Roll out a higher version.'],
  release_unknown: [404, 1, 'The hub has no such release, or none for this platform.', 'Upload it with `rollcall release add FILE`.'],
  release_untrusted: [403, 1, 'This release is not signed by any release key that the host trusts.', 'Compare release_key_file on the host with the key that you signed with.'],
  upgrade_rolled_back: [500, 1, 'The upgraded agent did not connect to the hub, so it rolled back to the previous release.', 'Read the log of the agent. To retry, repeat `rollcall release rollout VERSION`.'],
} as const;
