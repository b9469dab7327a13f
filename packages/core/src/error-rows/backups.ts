/** Errors of backups and restores. */
// biome-ignore format: one row, one line
export const backupRows = {
  // --- Backups
  backup_corrupt: [400, 1, 'The file is not a backup, or it is corrupt or incomplete.', 'Nothing was restored. Use another backup. If the damaged file is the checkpoint (the hub’s automatic copy of its database), add --backup-only.'],
  database_migrating: [409, 2, 'The move from SQLite to PostgreSQL was interrupted.', 'Repeat `rollcall hub migrate-database --config FILE`, with the same database.'],
  database_migrated: [409, 2, 'The data of this hub has moved to PostgreSQL.', 'Start the hub with --database URL, or set `database:` in its configuration file.'],
  database_copy_differs: [500, 1, 'The copy in PostgreSQL differs from the SQLite database, so it was discarded.', 'Check that the new database has the encoding UTF8, and check the SQLite database with `rollcall doctor --dir DIR`.'],
  database_not_empty: [409, 2, 'This command needs an empty database.', 'Stop the hub. For SQLite, move hub.db and hub.db-wal to another directory. For PostgreSQL, create a new database.'],
  // --- Restores
  hosts_unreported: [409, 3, 'Some hosts have not reported since the hub was restored. They may have newer tokens, and this change would revert them to older ones.', 'Wait for their next heartbeat, then repeat the command. If the hub rejects a host, let it rejoin: `rollcall host rejoin HOST`. To continue without a host, exclude it from the rotation, or run `rollcall host suspend HOST`.'],
} as const;
