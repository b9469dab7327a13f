/** The version of all Rollcall packages. A test compares it with the manifests. */
export const version = '0.7.0';
