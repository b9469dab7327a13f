/** The values that a server with a set command may accept. The hub may have forgotten them, so they must survive a crash. */
import * as decode from '@rollcall/core/internal/decode';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';

/** A restored hub can use a version number again, so only `value` identifies it. */
export interface KnownValue {
  readonly version: number;
  readonly value: string;
}

export interface PossibleValue extends KnownValue {
  /** Until this time of day, a command may still make the server accept the value. */
  readonly lateUntilMs?: number | undefined;
}

/** A command that is about to start or has started, and whose effect the check has yet to decide. */
export interface StartedCommand {
  readonly id: string;
  readonly target: KnownValue;
}

export interface SetJournal {
  /** The value with which the check has last succeeded. */
  readonly accepted?: KnownValue | undefined;
  /** The other values that the server may accept, now or later. The newest is first. */
  readonly possible: readonly PossibleValue[];
  readonly command?: StartedCommand | undefined;
  /** The last attempt has failed. `settings` is a digest of the check that it used. */
  readonly failure?: { readonly version: number; readonly settings: string; readonly cause: string } | undefined;
}

const MAX_VALUES = 1_000;
const text = decode.text(limits.headerBytes);
const known = { version: decode.integer(), value: decode.text(limits.tokenTextMaxCharacters) };

const setJournal = decode.object({
  accepted: decode.optional(decode.object(known)),
  possible: decode.list(decode.object({ ...known, lateUntilMs: decode.optional(decode.integer(0)) }), MAX_VALUES),
  command: decode.optional(decode.object({ id: decode.matching(/^[\da-f]+$/, 64), target: decode.object(known) })),
  failure: decode.optional(decode.object({ version: decode.integer(), settings: text, cause: text })),
});

/** Returns an empty journal if none is stored. Throws `malformed_json` for a damaged one, which must not be overwritten. */
export function parseSetJournal(stored: JsonValue | undefined): SetJournal {
  return stored === undefined ? { possible: [] } : setJournal(stored, 'journal');
}

/** Returns the name of the journal's file in the state directory. */
export function setJournalNameOf({ name, secret }: Pick<CheckConfig, 'name' | 'secret'>): string {
  return `set-command-${name}.${secret}`;
}

/** Returns every value that the server may accept, the most likely one first. */
export function listStoredValues({ accepted, command, possible }: SetJournal): KnownValue[] {
  return withoutRepeats([accepted ?? [], command?.target ?? [], possible].flat());
}

/** Keeps the first occurrence of each value, and only its version and text. */
export function withoutRepeats(values: readonly KnownValue[]): KnownValue[] {
  return values
    .filter((one, at) => values.findIndex(({ value }) => value === one.value) === at)
    .map(({ version, value }) => ({ version, value }));
}
