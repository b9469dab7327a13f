/** How the agent of a cluster asks `rollcall run` in a pod for its callers. See docs/reference/services.md. */
import { createHmac } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { type JsonValue, parseJson, readArray, readInteger, readObject, readText } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';

/** Has the question in a request, and marks the wrapper's response. */
export const USES_HEADER = 'x-rollcall-uses';
export const USES_PER_ANSWER = 1_000;
export const SOURCE_CHARACTERS = 64;
const MOST_VERSIONS = 64;
const WORD_CHARACTERS = 64;

export interface PodQuestion {
  /** From `proofOf`. One of them must belong to a token that the wrapper accepts. */
  readonly proofs: readonly string[];
  /** Lets the wrapper answer in versions, so that the holder of one token learns nothing about another. */
  readonly versions: readonly { readonly version: number; readonly sha256: string }[];
  /** The `run` and `until` of the previous answer; empty and 0 without one. */
  readonly run: string;
  readonly after: number;
  /** Pods take turns to restart their programs. */
  readonly mayRestart: boolean;
}

export interface PodUse {
  readonly version: number;
  readonly source: string;
  readonly userAgent: string;
  readonly count: number;
  /** Of the last of these requests. */
  readonly ageMs: number;
}

/** Version 0 stands for a token that the question did not name. */
export interface PodAnswer {
  /** Changes when the wrapper starts again. */
  readonly run: string;
  readonly until: number;
  readonly uses: readonly PodUse[];
  readonly accepts: readonly number[];
  /** The version of the program; 0 while it starts. */
  readonly holds: number;
  /** The kinds of the wrapper's claims. Also `more` uses wait, some were `lost`, or these are the `last` before a stop. */
  readonly flags: readonly string[];
}

export function proofOf(token: string): string {
  return createHmac('sha256', token).update('rollcall/uses/v1').digest('base64url');
}

/** Throws `malformed_json`. */
export function parseQuestion(text: string): PodQuestion {
  const { proofs, versions, run, after, mayRestart } = readObject(parseJson(utf8(text)), 'question');
  return {
    proofs: readArray(proofs, 'proofs', MOST_VERSIONS).map(readWord),
    versions: readArray(versions, 'versions', MOST_VERSIONS).map((item) => {
      const { version, sha256 } = readObject(item, 'version');
      return { version: readCount(version), sha256: readWord(sha256) };
    }),
    run: readWord(run),
    after: readCount(after),
    mayRestart: mayRestart === true,
  };
}

/** Throws `malformed_json`. */
export function parseAnswer(body: Uint8Array): PodAnswer {
  const { run, until, uses, accepts, holds, flags } = readObject(parseJson(body), 'answer');
  return {
    run: readWord(run),
    until: readCount(until),
    uses: readArray(uses, 'uses', USES_PER_ANSWER).map(readUse),
    accepts: readArray(accepts, 'accepts', MOST_VERSIONS).map(readCount),
    holds: readCount(holds),
    flags: readArray(flags, 'flags', MOST_VERSIONS).map(readWord),
  };
}

function readUse(item: JsonValue): PodUse {
  const { version, source, userAgent, count, ageMs } = readObject(item, 'use');
  return {
    version: readCount(version),
    source: readText(source, 'source', SOURCE_CHARACTERS),
    userAgent: readText(userAgent, 'userAgent', limits.userAgentCharacters),
    count: readInteger(count, 'count'),
    ageMs: readCount(ageMs),
  };
}

function readWord(value: JsonValue | undefined): string {
  return readText(value, 'word', WORD_CHARACTERS);
}

function readCount(value: JsonValue | undefined): number {
  return readInteger(value, 'number', 0);
}
