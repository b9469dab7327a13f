/** `rollcall`: the composition root. */
import { createNodeIo } from './adapters/node-io.ts';
import { runProcess } from './adapters/run-process.ts';
import type { Parts } from './ports.ts';
import { runProgram } from './program.ts';

const parts: Parts = {
  '@rollcall/hub': () => import('@rollcall/hub'),
  '@rollcall/agent': () => import('@rollcall/agent'),
};

// No top-level await, because the single executable is bundled as CommonJS.
void runProcess(process, (args) => runProgram(args, createNodeIo(process, parts)));
