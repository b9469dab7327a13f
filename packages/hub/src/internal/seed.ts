/** The writes with which benchmarks create many secrets quickly. */
export { addMembers } from '../secrets/assignments/participants.ts';
export { insertRotation } from '../secrets/rotation/rotations.ts';
export { createVersion, writeSecret, writeVersion } from '../secrets/versions/secrets.ts';
