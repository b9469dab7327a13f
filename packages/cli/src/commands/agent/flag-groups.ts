/** The headings under which the help of `service connect` and `rollcall run` shows their flags. */

import type { Verb } from '../../verb.ts';

const requestGroups = {
  'Location of the token in a request (with --listen)': [
    '--header',
    '--basic-user',
    '--query-parameter',
    '--cookie',
    '--body-field',
    '--jwt',
    '--hmac-header',
  ],
  'Other requests (with --listen)': ['--share-port', '--exempt-path', '--trusted-proxy'],
  'TLS (with --listen)': ['--tls-key', '--tls-cert', '--tls-identity'],
};

export const connectGroups: Verb['groups'] = {
  'Common options': ['--secret', '--listen', '--check', '--dry-run', '--yes'],
  'A server that accepts two tokens, or stores the secret (with --check)': [
    '--secondary',
    '--usage-metric',
    '--set-command',
  ],
  ...requestGroups,
  Restarts: [
    '--restart',
    '--name',
    '--max-unavailable',
    '--ready-path',
    '--start-timeout',
    '--drain',
    '--drain-timeout',
  ],
  'Keep a port open during a restart': ['--hold', '--on-demand', '--hold-timeout', '--hold-limit'],
  'Reload the program that reads a file': ['--reload-unit', '--reload-pid-file', '--reload-command', '--restart-unit'],
  'A file with several copies of the secret': ['--place', '--skip'],
  'Encryption keys': ['--reencrypt', '--verify'],
  'Units that start through `rollcall run`': ['--to', '--unwrap'],
  'Override a safety check': [
    '--allow-tracked-file',
    '--replace-reload',
    '--drop-token-check',
    '--discard-container-data',
    '--drop-old-key',
  ],
  'Other options': ['--state', '--config'],
};

export const runGroups: Verb['groups'] = {
  'Common options': ['--secret', '--restart', '--listen', '--hold', '--to'],
  'Files that contain the secret': ['--file', '--template', '--accept-file'],
  ...requestGroups,
  Restarts: [
    '--name',
    '--max-unavailable',
    '--ready-path',
    '--start-timeout',
    '--drain-timeout',
    '--hold-timeout',
    '--hold-limit',
  ],
  'Encryption keys': ['--reencrypt', '--verify'],
  'Other options': ['--grant', '--install', '--state', '--config'],
};
