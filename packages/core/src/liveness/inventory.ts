/** What a host says that it can offer, and how much of that the hub passes on. */

import { utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';

/** Whole numbers by resource name, such as `slots` or `memory_mb`. */
export type Amounts = Readonly<Record<string, number>>;

export type Inventory = {
  /** What is free now. */
  readonly capacity: Amounts;
  readonly attributes: Readonly<Record<string, string>>;
};

export const INVENTORY_NAME: RegExp = /^[A-Za-z][A-Za-z0-9_.-]{0,63}$/;

/** Drops unknown fields. Throws `inventory_invalid`. */
export function parseInventory(value: unknown): Inventory {
  const fields = asObject(value, 'the inventory');
  const inventory = {
    capacity: parseMap(fields['capacity'], 'capacity', isAmount, 'whole numbers, 0 or more'),
    attributes: parseMap(fields['attributes'], 'attributes', isPrintable, 'strings without control characters'),
  };
  if (utf8(JSON.stringify(inventory)).length > limits.inventoryBytes) throw invalid('the inventory is too large');
  return inventory;
}

export interface ClampedCapacity {
  readonly capacity: Amounts;
  /** The original claims that exceeded a ceiling. */
  readonly clamped: Amounts;
}

/** Unreadable ceilings count as zero, so that damaging them cannot lift them. */
export function clampCapacity(claimed: Amounts, ceilings: Amounts | 'unreadable'): ClampedCapacity {
  const capacity = { ...claimed };
  const clamped: Record<string, number> = {};
  for (const [name, amount] of Object.entries(claimed)) {
    const ceiling = ceilings === 'unreadable' ? 0 : Object.hasOwn(ceilings, name) ? ceilings[name] : undefined;
    if (ceiling === undefined || amount <= ceiling) continue;
    capacity[name] = ceiling;
    clamped[name] = amount;
  }
  return { capacity, clamped };
}

function parseMap<T>(value: unknown, field: string, isValid: (item: unknown) => item is T, expected: string) {
  const map: Record<string, T> = {};
  for (const [name, item] of Object.entries(asObject(value, field))) {
    if (!INVENTORY_NAME.test(name)) throw invalid(`names in ${field} must match ${INVENTORY_NAME.source}`);
    if (!isValid(item)) throw invalid(`values in ${field} must be ${expected}`);
    map[name] = item;
  }
  return map;
}

function asObject(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (!decode.isObject(value)) throw invalid(`${what} must be an object`);
  return value;
}

function isAmount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

/** Attributes appear in operators' terminals. */
function isPrintable(value: unknown): value is string {
  return typeof value === 'string' && !/[\p{Control}\p{Bidi_Control}]/u.test(value);
}

function invalid(problem: string): RollcallError<'inventory_invalid'> {
  return new RollcallError('inventory_invalid', { problems: [problem] });
}
