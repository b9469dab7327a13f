/** Findings of `rollcall doctor` for hub and agent, each with the command that fixes it. */

import { shellWord } from '@rollcall/core/internal/fixes';
import type { PlatformCheck } from './platform-checks.ts';

export interface Finding {
  /** Stable, for scripts. */
  readonly code: string;
  /** The affected file, address or setting. */
  readonly about: string;
  readonly text: string;
  /** A command to run. */
  readonly remedy: string;
  /** Set for a fault of a connected unit or its front, which several parts of the host can report. */
  readonly unit?: string;
}

/** An operator's auth method rule, shown as a reminder rather than as a problem. */
export interface DecidedAuthMethod {
  /** A host, or `the fleet`. */
  readonly whose: string;
  readonly authMethod: string;
  /** `null`: the rule is unreadable. */
  readonly accepted: boolean | null;
  readonly reason: string;
}

export interface Examination {
  readonly part: 'hub' | 'agent';
  /** The examined directory. */
  readonly place: string;
  /** If no process responded, only the files were examined. */
  readonly isRunning: boolean;
  readonly findings: readonly Finding[];
  /** Only with stores, issuers or KMS keys. Their faults are also in `findings`. */
  readonly platforms?: readonly PlatformCheck[];
  /** Only for a hub with explicit rules. */
  readonly decidedAuthMethods?: readonly DecidedAuthMethod[];
}

/** The result of `stat`. */
export type FileInfo =
  | { readonly state: 'absent' }
  | { readonly state: 'unknown'; readonly cause: string }
  | {
      readonly state: 'exists';
      readonly kind: 'file' | 'directory' | 'socket' | 'other';
      readonly mode: number;
      readonly uid: number;
    };

export { shellWord };

/** Checks the owner and mode of a private file. */
export function evaluatePrivacy(
  info: FileInfo,
  {
    path,
    uid,
    loose,
    foreign,
  }: { readonly path: string; readonly uid: number; readonly loose: string; readonly foreign: string },
): Finding[] {
  if (info.state !== 'exists') return [];
  const word = shellWord(path);
  const findings: Finding[] = [];
  if (info.uid !== uid) {
    const text = `It belongs to user ${info.uid}, but this command runs as user ${uid}. If that is intended, run the command as user ${info.uid}.`;
    findings.push({ code: foreign, about: path, text, remedy: `chown ${uid} ${word}` });
  }
  if ((info.mode & 0o077) !== 0) {
    const text = `Other users can access it: its mode is ${info.mode.toString(8).padStart(4, '0')}. If another user may have read its secrets, also follow docs/guides/respond-to-a-leak.md.`;
    const remedy = `chmod ${info.kind === 'directory' ? '700' : '600'} ${word}`;
    findings.push({ code: loose, about: path, text, remedy });
  }
  return findings;
}

/** With less than `leastBytes` free, a commit or a new version may fail to be written. */
export function evaluateSpace(path: string, freeBytes: number | null, leastBytes: number): Finding[] {
  if (freeBytes === null || freeBytes >= leastBytes) return [];
  const text = `The disk has only ${Math.floor(freeBytes / 1_048_576)} MiB left, and needs ${leastBytes / 1_048_576} MiB.`;
  return [{ code: 'disk_nearly_full', about: path, text, remedy: `df -h ${shellWord(path)}` }];
}
