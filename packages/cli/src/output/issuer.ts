import { describePass } from '@rollcall/core/internal/pass-wording';
import { describeIssuer } from '@rollcall/core/wording';
import type { IssuerRow, RotationStatus } from '@rollcall/protocol';
import type { View } from './page.ts';
import type { Cell } from './table.ts';

export function formatIssuer(issuer: IssuerRow | undefined, view: View, prefix = ''): [string, Cell][] {
  if (issuer === undefined) return [];
  const summary: [string, Cell] = ['issuer', prefix + describeIssuer(issuer, view.nowMs)];
  return issuer.problem === undefined ? [summary] : [summary, ['', { text: issuer.problem, paint: view.style.warn }]];
}

type Issued = Partial<Pick<RotationStatus, 'issuer' | 'rotation' | 'leg'>>;

/** What needs no fix. */
export function formatIssuerNotes(issued: Issued, view: View): [string, Cell][] {
  return [...formatIssuerProgress(issued), ...formatIssuerWarnings(issued, view)];
}

/** The leg of a rotation, and what the issuer waits for. */
export function formatIssuerProgress({ issuer, rotation, leg }: Issued): [string, Cell][] {
  const notes: [string, Cell][] = [];
  const course = rotation && leg && describePass({ rotation, leg });
  if (course !== undefined) notes.push(['leg', course]);
  if (issuer?.waitsFor !== undefined) notes.push(['waiting', issuer.waitsFor]);
  return notes;
}

export function formatIssuerWarnings({ issuer, rotation, leg }: Issued, view: View): [string, Cell][] {
  // They are about the next rotation, and would read like a fault of this one.
  if (rotation?.phase === 'done' && leg !== undefined) return [];
  return (issuer?.warnings ?? []).map((text) => ['warning', { text, paint: view.style.warn }]);
}

/** A rotation is done only after the issuer has seen the old version refused, unless an operator excluded the issuer. */
export function isRefusedAtIssuer({ rotation, issuer }: Pick<RotationStatus, 'rotation' | 'issuer'>): boolean {
  if (issuer === undefined || rotation.phase !== 'done') return false;
  return !rotation.excluded.includes(`issuer:${issuer.host}`);
}
