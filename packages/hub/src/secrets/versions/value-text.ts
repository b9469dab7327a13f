import { decodeUtf8 } from '@rollcall/core/bytes';
import { fieldsOf } from '@rollcall/core/issuers';
import type { VersionRecord } from './secrets.ts';

export function hasFields(version: VersionRecord): boolean {
  return fieldsOf(textOf(version) ?? '') !== undefined;
}

export function textOf({ value }: VersionRecord): string | undefined {
  return value && decodeUtf8(value.reveal());
}
