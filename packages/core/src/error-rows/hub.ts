/**
 * The error codes for the hub's database, configuration and startup. Each row is
 * `[HTTP status, exit code, message, hint]`. `index.ts` merges the rows into the table behind `RollcallError`, and
 * docs/reference/errors.md is generated from them.
 */
// biome-ignore format: one row, one line
export const hubRows = {
  // --- Hub: database and startup
  store_unreadable: [503, 1, 'A database row is damaged, or this hub did not write it.', 'Nothing was changed. Run `rollcall doctor --config FILE` on the hub. It works while the hub is down.'],
  database_unreadable: [500, 1, 'The hub cannot open its database.', 'Check the path, owner and mode of the database file.'],
  config_invalid: [400, 2, 'Invalid configuration.', 'Fix these errors. Nothing was started or changed.'],
  listen_failed: [500, 1, 'Cannot listen on the address.', 'Another process may be using it: see `ss -ltnp`. For EADDRNOTAVAIL, set an address of this machine. The hub also listens for metrics, by default on the port after `listen`. Change that with `metrics`.'],
} as const;

/** Errors that stop a hub from starting, or that a command for its data directory prints. */
// biome-ignore format: one row, one line
export const hubStartupRows = {
  // --- Hub: settings, data directory and key-encryption key
  database_password_loose_mode: [500, 2, 'Other users can read the database password file.', 'Run chmod 600 FILE. If another user may have read it, change the password.'],
  database_not_durable: [500, 2, 'The database would lose commits in a power failure.', 'SQLite needs WAL, synchronous=FULL, version 3.51.3 or newer, and a local disk. PostgreSQL needs fsync, full_page_writes and synchronous_commit.'],
  database_in_use: [409, 1, 'Another hub is using this database or data directory.', 'Stop the other hub first.'],
  schema_newer: [500, 2, 'A newer version of Rollcall wrote this database.', 'Upgrade this hub to that version. To downgrade instead, which loses the changes made since the upgrade, follow docs/operations/backup.md#schema-migrations.'],
  kek_unreadable: [500, 2, 'The key-encryption key cannot be read.', 'Pass the file with --kek-file. It must contain 32 or 64 bytes in base64url and have mode 0600.'],
  directory_unsafe: [500, 2, 'Another user can replace the state or data directory, and could take over this process.', 'Every directory above it must belong to root, and must not be writable by others. Move the directory, fix its parents, or run the command as the user who owns them.'],
  data_dir_wrong_owner: [500, 2, 'The data directory belongs to another user.', 'Run the hub as that user, or change the owner with `chown -R`. If you do not trust that user, follow docs/guides/respond-to-a-leak.md.'],
  kek_secret_missing: [500, 2, 'The Kubernetes Secret with the key-encryption key is missing, or contains no key `kek`. A newly generated key could not decrypt the existing data.', 'Create the Secret from your copy of the key, then delete the hub’s pod.'],
  cluster_unreachable: [503, 1, 'The hub’s request to its Kubernetes API server failed.', 'Check that the hub’s pod has the token of its service account, and that network policies let it reach the API server.'],
  kek_loose_mode: [500, 2, 'Other users can read the key-encryption key.', 'Run chmod 600 FILE. If another user may have read it, follow docs/guides/respond-to-a-leak.md.'],
  kek_wrong: [409, 2, 'This key-encryption key belongs to another database.', 'Find the file whose key has the expected fingerprint. Nothing was changed.'],
  kek_rotation_refused: [409, 2, 'The key-encryption key cannot be replaced.', 'Fix the reported cause, then repeat the command.'],
  key_in_git_work_tree: [400, 2, 'A private key would be written to a Git work tree, where it could be committed.', 'Choose a --dir outside the repository, or put the keys elsewhere with --kek-file and --root-key-file.'],
  hub_exists: [409, 2, 'A hub already exists.', 'Start it with `rollcall hub start --dir DIR`, or choose another directory and database.'],
  config_absent: [409, 2, 'This process has no configuration file to reload.', 'Start it with --config FILE.'],
  hub_missing: [400, 2, 'No hub was found.', 'Pass the hub’s --config, or check --dir and --database. If the data is lost, use `rollcall hub restore BACKUP --config FILE`. For another replica, use `rollcall hub add-replica --config FILE`. Run `rollcall hub init --dir DIR` only if this hub never existed.'],
  malformed_address: [400, 2, 'Invalid address.', 'Use HOST:PORT, for example 0.0.0.0:7443 or [::]:7443.'],
} as const;
