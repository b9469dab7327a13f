/**
 * Tells probes from other requests by their user agent, `rollcall-probe/NONCE.TAG…`. A caller chooses its user agent, so
 * the prefix proves nothing. An agent knows its own probes by the nonce. Behind a load balancer, it also sees the probes
 * of other hosts. Their tags prove that the sender has a second, accepted version, which a thief of one token lacks.
 */
import { createHmac, hash } from 'node:crypto';
import { UNVERIFIED_PROBE } from '@rollcall/core/rotation';
import type { Assignment } from '@rollcall/core/seal';
import { readTokens } from './acceptance.ts';

export interface ProbeMarks {
  /** The user agent for a probe with this token. */
  userAgentFor(token: string): string;
  /** For a probe that must not count toward the proof of reporting. It reads as a probe of another agent. */
  uncountedUserAgentFor(token: string): string;
  /** Who sent a request with this version. `undefined` means that the request counts as a use. */
  proberOf(version: number, userAgent: string): 'this agent' | 'another agent' | undefined;
}

export const NONCE_BYTES = 16;
const PREFIX = 'rollcall-probe/';
const PART_CHARACTERS = 22;
const MARKED = /^rollcall-probe\/[\w-]{22}(?:\.[\w-]{22})*$/;

export function createProbeMarks(nonce: string, assignment: Assignment | undefined): ProbeMarks {
  const accepted = assignment === undefined ? [] : readTokens(assignment, assignment.accept);
  const known = assignment === undefined ? [] : [...accepted, ...readTokens(assignment, assignment.refuse ?? [])];
  const tagsOf = (token: string, ofNonce: string) =>
    accepted.filter(([key]) => key !== token).map(([key]) => tagOf(key, ofNonce, token));
  const uncounted = hash('sha256', nonce, 'base64url').slice(0, PART_CHARACTERS);
  const mark = (token: string, ofNonce: string): string => {
    const tags = known.some(([text]) => text === token) ? tagsOf(token, ofNonce) : [];
    return PREFIX + [ofNonce, ...tags].join('.');
  };
  return {
    userAgentFor: (token) => mark(token, nonce),
    uncountedUserAgentFor: (token) => mark(token, uncounted),
    proberOf(version, userAgent) {
      if (!MARKED.test(userAgent)) return undefined;
      const [claimed = '', ...tags] = userAgent.slice(PREFIX.length).split('.');
      if (isSame(claimed, nonce)) return 'this agent';
      if (isSame(claimed, uncounted)) return 'another agent';
      const token = known.find(([, one]) => one.version === version)?.[0];
      const expected = token === undefined ? [] : tagsOf(token, claimed);
      return expected.some((tag) => tags.some((sent) => isSame(sent, tag))) ? 'another agent' : undefined;
    },
  };
}

/** A counted request may be a real probe of another host. Its nonce must not appear in lists of callers. */
export function withoutMark(userAgent: string): string {
  return MARKED.test(userAgent) ? UNVERIFIED_PROBE : userAgent;
}

function tagOf(key: string, nonce: string, token: string): string {
  const tag = createHmac('sha256', key).update(`rollcall/probe/v1\0${nonce}\0${token}`);
  return tag.digest('base64url').slice(0, PART_CHARACTERS);
}

/** Compares digests, so that the time reveals nothing about the expected value. */
function isSame(a: string, b: string): boolean {
  return hash('sha256', a) === hash('sha256', b);
}
