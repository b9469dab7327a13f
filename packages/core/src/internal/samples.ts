export { findGroupKeys, findNamedHosts } from '../rotation/pacing/group-keys.ts';
export { HostGroups } from '../rotation/pacing/host-groups.ts';
export { keepReadingMs, restMs } from '../rotation/pacing/rest.ts';
