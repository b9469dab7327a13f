/**
 * Turns the flags of `rollcall service add` into the settings of a "token file", which is an entry in the agent's
 * configuration that says where to write a secret, and how to probe and reload the program that reads it.
 */

import { resolve } from 'node:path';
import { isUserUnit } from '@rollcall/core/internal/units';
import { parseYamlData, tokenFileList } from '@rollcall/protocol';
import { usageError } from '../usage-error.ts';
import { optionKeyOf, type VerbOptions } from '../verb.ts';

/** The values of a token file's settings, by their key in the agent's configuration. */
export type Settings = Readonly<Record<string, unknown>>;

/** The flags for the common settings, by key. Any setting can also be given with `--set KEY=VALUE`. */
export const settingFlags: Readonly<Record<string, VerbOptions>> = {
  secret: { flags: '--secret <name>', description: 'name of the shared token', required: true },
  probe_url: {
    flags: '--url <url>',
    description: 'URL without side effects that requires the token; with --proxy, a URL of the proxy',
  },
  probe_command: {
    flags: '--probe-command <command>',
    description: 'instead of --url: command that reads a token from standard input and tests it',
  },
  send_only: { flags: '--send-only', description: 'instead of --url: the program only sends the token' },
  header: {
    flags: '--header <name>',
    description:
      'header that carries the token; for Authorization, it is sent as a Bearer token (default: X-Node-Token)',
  },
  basic_user: { flags: '--basic-user <user>', description: 'the token is the HTTP Basic password of this user' },
  query_parameter: { flags: '--query-parameter <name>', description: 'the token is in this query parameter' },
  owner: { flags: '--owner <user>', description: 'user that reads the token file' },
  group: { flags: '--group <group>', description: 'group that reads the token file' },
  template: { flags: '--template <file>', description: 'also write the tokens to a file rendered from this template' },
  reload_unit: { flags: '--reload-unit <unit>', description: 'reload this systemd unit when the token changes' },
  reload_pid_file: {
    flags: '--reload-pid-file <file>',
    description: 'when the token changes, send SIGHUP to the process in this PID file',
  },
  reload_command: {
    flags: '--reload-command <command>',
    description: 'when the token changes, run this command, without a shell',
  },
  reload_haproxy_socket: {
    flags: '--reload-haproxy-socket <file>',
    description: 'when the token changes, update HAProxy through this stats socket',
  },
  restart_unit: { flags: '--restart-unit <unit>', description: 'restart this systemd unit when the token changes' },
};

/** Returns how error messages refer to a setting: by its flag, or as `--set KEY` if it has none. */
export function flagOf(key: string): string {
  if (key === 'name') return 'the name';
  return settingFlags[key]?.flags.split(' ')[0] ?? `--set ${key}`;
}

/**
 * Returns the settings from the flags and the `--set` assignments. The paths in flags are made absolute. Throws `usage`
 * for an unknown key, an invalid value, or a key that `--set` repeats.
 */
export function readSettingFlags(options: Readonly<Record<string, unknown>>, assignments: readonly string[]): Settings {
  const settings = new Map<string, unknown>();
  for (const [key, { flags }] of Object.entries(settingFlags)) {
    const given = options[optionKeyOf({ flags })];
    if (given === true) settings.set(key, true);
    if (typeof given !== 'string') continue;
    // systemctl adds `.service` to a system unit by itself, but Rollcall recognizes a user unit only with that suffix.
    const isShortUserUnit = flags.endsWith('<unit>') && !isUserUnit(given) && isUserUnit(`${given}.service`);
    if (isShortUserUnit) settings.set(key, `${given}.service`);
    else settings.set(key, parseSetting(key, flags.endsWith('<file>') && given !== '' ? resolve(given) : given));
  }
  for (const assignment of assignments) {
    const [, key = '', text = ''] = /^([^=]*)=(.*)$/s.exec(assignment) ?? [];
    if (key === 'name' || settings.has(key)) throw usageError(`${key} is set twice`);
    settings.set(key, parseSetting(key, text));
  }
  return Object.fromEntries(settings);
}

/**
 * Converts the text to the value that a configuration file would contain for the setting. Returns the first
 * interpretation that the setting accepts: plain text, JSON, a YAML list, or words separated by spaces. Throws `usage`
 * for an unknown key, or if no interpretation is valid.
 *
 * The setting's own parser (`kind.parse`) only validates each interpretation. Its result is not returned.
 */
export function parseSetting(key: string, text: string): unknown {
  const rows = Object.values(tokenFileList.items);
  const kind = rows.find((row) => row.key === key)?.kind;
  if (kind === undefined)
    throw usageError(
      '--set takes KEY=VALUE with a known key',
      `The keys are ${rows
        .map((row) => row.key)
        .sort()
        .join(', ')}.`,
    );
  const list = text.startsWith('[') ? parseYamlData(text) : {};
  // A shell would treat these characters specially, so splitting at spaces would change the command.
  const needsShell = /["'\\|&;<>$`]/.test(text);
  const readings = [
    text,
    parseJsonOrNothing(text),
    'value' in list ? list.value : undefined,
    needsShell ? undefined : text.trim().split(/\s+/),
  ];
  const value = readings.find((reading) => reading !== undefined && kind.parse(reading) !== undefined);
  if (value !== undefined) return value;
  const hint = key.endsWith('_command')
    ? `Write the command as plain words, or as a JSON list: '["/usr/bin/program", "one argument"]'.`
    : undefined;
  throw usageError(`${flagOf(key)} ${kind.accepts}`, hint);
}

function parseJsonOrNothing(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
