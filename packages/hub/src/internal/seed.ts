/** The writes with which benchmarks create many secrets or rotations quickly. */

export { observeRotations } from '../operations/rotate/observe-rotations.ts';
export { stepRotations } from '../operations/rotate/rotation.ts';
export { addMembers } from '../secrets/assignments/participants.ts';
export { insertRotation } from '../secrets/rotation/rotations.ts';
export { createVersion, writeSecret, writeVersion } from '../secrets/versions/secrets.ts';
