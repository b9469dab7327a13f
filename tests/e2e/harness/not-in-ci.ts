/**
 * The options of a fault or variant that shares its setup with a main path, and that `.ci/run` leaves out. Every other
 * command runs it. Do not give these options to the only test of a fix.
 */
export const NOT_IN_CI: { tags: string[] } = { tags: ['not-in-ci'] };
