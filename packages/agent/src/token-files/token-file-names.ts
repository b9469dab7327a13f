/** Names the hidden directories and links next to a token file. The names are unlikely to collide with a user's files. */
import { hash } from 'node:crypto';
import { encodeHex } from '@rollcall/core/bytes';
import type { Random } from '@rollcall/core/ports';

const HUB_DIGITS = 8;
const RANDOM_BYTES = 4;
const SUFFIX = /^[0-9a-f]{16}$/;

export function newDirectoryName(path: string, hubRoot: Uint8Array, random: Random): string {
  return `${hubPrefixOf(path, hubRoot)}${encodeHex(random(RANDOM_BYTES))}`;
}

/** A directory's name says which hub its tokens came from, because the directory may outlive the agent's state. */
export function hubPrefixOf(path: string, hubRoot: Uint8Array): string {
  return `${prefixOf(path)}${hash('sha256', hubRoot, 'hex').slice(0, HUB_DIGITS)}`;
}

export function isDirectoryName(path: string, name: string): boolean {
  const prefix = prefixOf(path);
  return name.startsWith(prefix) && SUFFIX.test(name.slice(prefix.length));
}

/** Temporary path of a new link before it replaces the current one. */
export function newLinkPath(path: string): string {
  return `${parentOf(path)}/${prefixOf(path)}link`;
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/'))).replace(/^\/$/, '/.');
}

/** The prefix that all of these names share. */
export function prefixOf(path: string): string {
  return `.${path.slice(path.lastIndexOf('/') + 1)}.rollcall-`;
}
