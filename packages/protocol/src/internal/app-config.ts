/** The configuration files of other programs. */
export * from '../app-config/read-app-config.ts';
