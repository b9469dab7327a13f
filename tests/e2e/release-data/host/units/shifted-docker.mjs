/**
 * Preloaded with `shifted-clock.mjs`: moves Docker's timestamps by the same milliseconds as the process's own clock.
 * Docker keeps the real time, so each container would otherwise seem to start in the future, and never count as running long enough.
 */
import { readFileSync } from 'node:fs';

/** Docker writes nanoseconds, and Rollcall milliseconds. */
const FROM_DOCKER = /\.\d{4,9}Z$/;
const shiftMs = Number(readFileSync(process.env.CLOCK_SHIFT, 'utf8'));
const parse = Date.parse.bind(Date);

Date.parse = (text) => parse(text) + (FROM_DOCKER.test(text) ? shiftMs : 0);
