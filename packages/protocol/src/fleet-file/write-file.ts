/** Writes a fleet file as YAML. */
import type { DeclaredSecret, FleetFile } from '@rollcall/core/internal/fleet-file';
import { Document, stringify, visit } from 'yaml';
import { END_LINE } from './read-file.ts';

/** Quotes words such as `off`, so that tools for YAML 1.1 also read them as text. */
export function writeFleetFile(file: FleetFile): string {
  return stringify(file, { aliasDuplicateObjects: false, compat: 'yaml-1.1', lineWidth: 0 }) + END_LINE;
}

/** One entry of `secrets`, with each list on one line. */
export function writeSecretEntry(name: string, secret: DeclaredSecret): string {
  const document = new Document({ [name]: secret }, { compat: 'yaml-1.1' });
  visit(document, {
    Seq(_key, list) {
      list.flow = true;
    },
  });
  return document.toString({ lineWidth: 0, flowCollectionPadding: false }).trimEnd();
}
