/** Orders and reports on the sealed channel. Each order has its own reply key, so a report answers exactly one order. */
import { utf8 } from '../../bytes.ts';
import type { JsonObject } from '../../json.ts';
import type { Random } from '../../ports.ts';
import {
  type OpeningKeys,
  openReply,
  openRequest,
  replyKeyId,
  type SealingKeys,
  sealReply,
  sealRequest,
} from '../../seal/channel.ts';
import type { IssuerOrder } from './order.ts';
import { type IssuerReport, parseIssuerReport } from './report.ts';

export interface OrderBinding {
  readonly host: string;
  readonly secret: string;
  /** The agent chooses a new one after each order, so that no order can be replayed. */
  readonly nonce: string;
}

export interface KeyedOrder {
  readonly order: IssuerOrder;
  readonly replyKey: Uint8Array;
}

const ORDER = 'rollcall/issuer-order/v1';
const REPORT = utf8('rollcall/issuer-report/v1');

export function orderIdOf({ replyKey }: KeyedOrder): string {
  return replyKeyId(ORDER, replyKey);
}

export function sealOrder(
  { order, replyKey }: KeyedOrder,
  { host, secret, nonce }: OrderBinding,
  keys: SealingKeys,
): JsonObject {
  return sealRequest([ORDER, host, secret, nonce], { body: order, replyKey }, keys);
}

/** Throws unless a current hub key has signed the order for this binding. */
export function openOrder(sealed: JsonObject, { host, secret, nonce }: OrderBinding, own: OpeningKeys): KeyedOrder {
  const { body, replyKey } = openRequest([ORDER, host, secret, nonce], sealed, own);
  return { order: body as unknown as IssuerOrder, replyKey };
}

export function sealReport(report: IssuerReport, replyKey: Uint8Array, random: Random): string {
  return sealReply(REPORT, report, replyKey, random);
}

/** `undefined` if the report is forged, or answers another order. Throws `malformed_json`. */
export function openReport(sealed: string, replyKey: Uint8Array): IssuerReport | undefined {
  const json = openReply(REPORT, sealed, replyKey);
  return json === undefined ? undefined : parseIssuerReport(json);
}
