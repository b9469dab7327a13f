/** What `rollcall service pause` shares with the agent. */
export { readAllClaims } from '../adapters/run/system-runs.ts';
export { systemFiles } from '../adapters/system/system-files.ts';
export { findPause, type Markers, markerPathOf, readMarkers } from '../pauses/pause-markers.ts';
