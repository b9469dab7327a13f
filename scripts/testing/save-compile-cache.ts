/** Vitest runs this before each file. Node writes its compile cache only at a normal exit, and Vitest kills its workers. */
import { flushCompileCache } from 'node:module';
import { afterAll } from 'vitest';

/** The first call in a fresh clone writes thousands of files, which can exceed Vitest's ten seconds for a hook. */
const FLUSH_MS = 120_000;

afterAll(() => flushCompileCache(), FLUSH_MS);
