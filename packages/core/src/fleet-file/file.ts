/** The content of a fleet file. `fleetFile` in protocol is its schema. */

import type { Platform } from '../jwt/index.ts';
import type { Policy } from '../policy/policy.ts';
import type { AcceptedRisk } from '../rotation/evidence/risks.ts';
import type { System } from '../secret-kinds/issued-login/login-url.ts';
import type { Declaration } from '../uses/declaration.ts';

/** An absent section is not compared with the hub. */
export interface FleetFile {
  readonly version: 1;
  readonly hosts?: string[];
  readonly pools?: Record<string, DeclaredPool>;
  readonly secrets?: Record<string, DeclaredSecret>;
  readonly identities?: Record<string, string[]>;
  readonly names?: Record<string, string[]>;
  readonly operators?: Record<string, DeclaredOperator>;
}

export interface DeclaredPool {
  readonly hosts?: string;
  readonly max_hosts?: number;
  readonly expire_after?: string;
  readonly vanished_hosts?: 'stop' | 'warn';
  readonly members?: string[];
  readonly jwt?: DeclaredRule;
}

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
  /** With `database`: where `apply --env-file` finds the first value. The hub stores neither. */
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

export interface FileProblem {
  /** Keys from the top of the file. An item of a list is named by its text, or else by its index. */
  readonly path: string[];
  readonly text: string;
}

type Snake<Key> = Key extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `_${Lowercase<First>}`}${Snake<Rest>}`
  : '';
type Camel<Key> = Key extends `${infer First}_${infer Rest}` ? `${First}${Capitalize<Camel<Rest>>}` : Key & string;
export type SnakeKeys<Fields> = { [Key in keyof Fields as Snake<Key>]: Fields[Key] };
export type CamelKeys<Fields> = { [Key in keyof Fields as Camel<Key>]: Fields[Key] };

/** Files have `max_hosts` where the API has `maxHosts`. */
export function toSnake(key: string): string {
  return key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

export function toCamel(key: string): string {
  return key.replaceAll(/_[a-z]/g, (pair) => pair.slice(1).toUpperCase());
}

export function snakeKeys<Fields extends object>(fields: Fields): SnakeKeys<Fields> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [toSnake(key), value])) as SnakeKeys<Fields>;
}

export function camelKeys<Fields extends object>(fields: Fields): CamelKeys<Fields> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [toCamel(key), value])) as CamelKeys<Fields>;
}

/** Inherited members such as `constructor` count as absent. */
export function findNamed<Value>(section: Record<string, Value> | undefined, name: string): Value | undefined {
  return section !== undefined && Object.hasOwn(section, name) ? section[name] : undefined;
}

const unitsMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };

/** In the largest unit that loses nothing. */
export function encodeDuration(ms: number): string {
  const [unit, unitMs] = Object.entries(unitsMs).find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}
