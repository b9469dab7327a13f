/** An issuer's last report, as the hub stores it. */
import type { IssuerOrder } from './order.ts';
import type { IssuerCaller, IssuerReport, IssuerUsage } from './report.ts';

export interface DatedCaller extends IssuerCaller {
  readonly atMs: number;
}

export interface IssuerEvidence
  extends Pick<
      IssuerReport,
      'kind' | 'accepts' | 'refuses' | 'problem' | 'obstacle' | 'unknown' | 'warnings' | 'original'
    >,
    Pick<IssuerOrder, 'rotation' | 'phase' | 'everyMs'> {
  readonly atMs: number;
  /** A step that needs more time, and since when steps have. */
  readonly waiting?: { readonly cause: string; readonly sinceMs: number } | undefined;
  /** The `check` of the order that the report answers. */
  readonly checked?: string | undefined;
  /** Versions that should be disabled, and that the issuer has not seen refused. */
  readonly unrefused?: readonly number[];
  /** For each version in `refuses`: when the hub first saw that. */
  readonly refusedAtMs?: Readonly<Record<number, number | undefined>>;
  /** The request for which the issuer could not create a value. */
  readonly failedRequest: string | null;
  /** Has every use from `sinceMs` to `untilMs`, apart from its gaps and its delay. */
  readonly usage?: DatedUsage | undefined;
}

interface DatedUsage extends IssuerUsage {
  readonly callers: readonly DatedCaller[];
  readonly sinceMs: number;
  readonly untilMs: number;
}
