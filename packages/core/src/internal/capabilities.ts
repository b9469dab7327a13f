/** What each kind of credential supports. */
export * from '../secret-kinds/capabilities.ts';
export type { Capability, Unsupported } from '../secret-kinds/profile.ts';
