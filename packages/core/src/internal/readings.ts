export { keepReadingMs } from '../rotation/pacing/keep-reading.ts';
