/**
 * The types of a "fleet file", which declares a hub's setup and which `rollcall apply` applies, and helpers that
 * convert between its snake_case keys and the API's camelCase. Its schema is `fleetFile` in the protocol package.
 */

import type { Platform } from '../jwt/index.ts';
import type { Policy } from '../policy/policy.ts';
import type { AcceptedRisk } from '../rotation/evidence/risks.ts';
import type { System } from '../secret-kinds/issued-login/login-url.ts';
import type { Declaration } from '../uses/declaration.ts';

/** A parsed fleet file. A section that is absent is not compared with the hub, and so is left unchanged. */
export interface FleetFile {
  readonly version: 1;
  readonly hosts?: string[];
  readonly pools?: Record<string, DeclaredPool>;
  readonly secrets?: Record<string, DeclaredSecret>;
  /** For each service identity, the hosts and pools to which it is assigned. */
  readonly identities?: Record<string, string[]>;
  /** For each host or pool, the names that it is granted. */
  readonly names?: Record<string, string[]>;
  readonly operators?: Record<string, DeclaredOperator>;
}

/** A pool, which is a named group of hosts. */
export interface DeclaredPool {
  readonly hosts?: string;
  readonly max_hosts?: number;
  readonly expire_after?: string;
  readonly vanished_hosts?: 'stop' | 'warn';
  readonly members?: string[];
  readonly jwt?: DeclaredRule;
}

/** A JWT rule, which says which platform JWTs let a host join the pool. */
export interface DeclaredRule {
  readonly platform?: Platform;
  readonly issuer?: string;
  readonly audience?: string;
  readonly claims: { claim: string; values: string[] }[];
  readonly instance_claims?: string[];
  readonly jwks?: string;
  readonly jwks_url?: string;
  readonly issuer_ca?: string;
}

export interface DeclaredSecret extends Declaration {
  readonly generate?: boolean;
  /** Together with `database`, says where `apply --env-file` finds the first value. The hub stores neither field. */
  readonly variables?: string[];
  readonly database?: System;
  readonly adopt_from?: string[];
  readonly used_by?: string[];
  readonly issuer?: string;
  readonly verifiers?: Record<string, DeclaredVerifier>;
  readonly policy?: SnakeKeys<Policy>;
  readonly accepted_risks?: AcceptedRisk[];
}

export interface DeclaredVerifier {
  readonly url: string;
  readonly header?: string;
}

export interface DeclaredOperator {
  readonly role: 'viewer' | 'control-plane' | 'operator' | 'admin';
  readonly pools?: string[];
  readonly secrets?: string[];
}

/** A problem in a fleet file, with its location. */
export interface FileProblem {
  /** The keys from the top of the file. A list item is identified by its text, or else by its index. */
  readonly path: string[];
  readonly text: string;
}

type Snake<Key> = Key extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `_${Lowercase<First>}`}${Snake<Rest>}`
  : '';
type Camel<Key> = Key extends `${infer First}_${infer Rest}` ? `${First}${Capitalize<Camel<Rest>>}` : Key & string;
export type SnakeKeys<Fields> = { [Key in keyof Fields as Snake<Key>]: Fields[Key] };
export type CamelKeys<Fields> = { [Key in keyof Fields as Camel<Key>]: Fields[Key] };

/** Converts an API key such as `maxHosts` to its form in a file, `max_hosts`. */
export function toSnake(key: string): string {
  return key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** Converts a file's key such as `max_hosts` to its form in the API, `maxHosts`. */
export function toCamel(key: string): string {
  return key.replaceAll(/_[a-z]/g, (pair) => pair.slice(1).toUpperCase());
}

/** Returns a copy with its top-level keys in snake_case. */
export function snakeKeys<Fields extends object>(fields: Fields): SnakeKeys<Fields> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [toSnake(key), value])) as SnakeKeys<Fields>;
}

/** Returns a copy with its top-level keys in camelCase. */
export function camelKeys<Fields extends object>(fields: Fields): CamelKeys<Fields> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [toCamel(key), value])) as CamelKeys<Fields>;
}

/**
 * Returns the section's entry with this name, or `undefined`. Inherited members such as `constructor` count as absent.
 */
export function findNamed<Value>(section: Record<string, Value> | undefined, name: string): Value | undefined {
  return section !== undefined && Object.hasOwn(section, name) ? section[name] : undefined;
}

const unitsMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };

/** Formats a duration in the largest unit that represents it exactly, such as `90m`. */
export function encodeDuration(ms: number): string {
  const [unit, unitMs] = Object.entries(unitsMs).find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}
