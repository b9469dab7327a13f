/**
 * Preloaded into a hub, adds a migration that hubs of this build can run beside. The table must have no MAC, because a new
 * column would make all its rows unreadable.
 */
import { registerHooks } from 'node:module';

const migration = `Object.assign(
  (db) => db.schema.alterTable('updates').addColumn('region', 'text').execute(),
  { compatibleWith: migrations.length },
)`;

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.includes('/dist/bundle/')) return loaded;
    const source = Buffer.from(loaded.source)
      .toString()
      .replace(/^const migrations = \[[^\]]*\];/m, `$& migrations.push(${migration});`);
    return { ...loaded, source };
  },
});
