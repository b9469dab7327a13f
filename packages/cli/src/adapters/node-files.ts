/** The file operations of commands. */
import { createReadStream } from 'node:fs';
import { open, rm, stat } from 'node:fs/promises';
import { limits } from '@rollcall/core/limits';
import { listFiles, readPieces } from '@rollcall/protocol/adapters/search-files';
import type { LocalFiles, SkippedPath } from '../ports.ts';
import { readAll } from './read-all.ts';

export const nodeFiles: LocalFiles = {
  async create(path) {
    const file = await open(path, 'wx', 0o600);
    return {
      write: async (text) => {
        await file.writeFile(text);
        await file.sync();
        await file.close();
      },
      remove: async () => {
        await file.close();
        await rm(path, { force: true });
      },
    };
  },
  async read(path, maxBytes) {
    const file = await open(path, 'r');
    try {
      // Read as a stream so that pipes such as `<(…)` work too.
      return await readAll(file.createReadStream({ autoClose: false }), maxBytes);
    } finally {
      await file.close();
    }
  },
  stream: (path) => createReadStream(path, { highWaterMark: 262_144 }),
  async stat(path) {
    const found = await stat(path);
    const kind = found.isFile() ? 'file' : found.isDirectory() ? 'directory' : found.isSocket() ? 'socket' : 'other';
    return { kind, mode: found.mode & 0o7777, uid: found.uid, size: found.size };
  },
  search(directory, overlap, visit) {
    const skipped: SkippedPath[] = [];
    for (const { kind, path, rawPath } of listFiles(directory, (below) => SKIPPED_DIRECTORY.test(below))) {
      const outcome =
        kind === 'file'
          ? readPieces(rawPath, { maxBytes: limits.scanFileBytes, overlap }, (piece) => {
              visit(path, piece);
              return false;
            })
          : kind;
      if (outcome === 'unread') skipped.push({ path, reason: 'unreadable' });
      if (outcome === 'too_large') skipped.push({ path, reason: outcome });
    }
    return skipped;
  },
};

const SKIPPED_DIRECTORY = /\/(?:node_modules|\.git)$/;
