/** Finds the places in a configuration file that name a store together with one of its versions. */
import { parseStoreAddress, storeProviderOf } from '@rollcall/platforms/internal/stores';

/** Before the version in `NAME:3`, `NAME/versions/3`, and the forms of ECS and CloudFormation, such as `ARN:KEY::ID`. */
const SUFFIX = String.raw`^(?:/versions/|[/:]|(?::[\w.-]*){1,3}:)`;
/** A flag or a field. Cloud Run calls the version `key`, and gcloud takes it as an argument. */
const FIELD = String.raw`(?<!\w|\w-)(?:(?:secret_?)?version(?:[_-]?(?:id|stage))?|versions access|key)["'\s:=]{1,40}(?:uuid/)?`;
/** Bounds the work for each mention of the name, also in a file without line breaks. */
const NEARBY_CHARACTERS = 400;

/** How files refer to the store, or `undefined` if it has no versions to refer to. */
export function referenceNameOf(uri: string): string | undefined {
  const address = parseStoreAddress(uri);
  return address && storeProviderOf(address).references?.nameOf(address.name);
}

/** Returns the versions, with `latest` for each store's name of the newest one. */
export function findStoreReferences(text: string, uri: string): readonly string[] {
  const address = parseStoreAddress(uri);
  const references = address && storeProviderOf(address).references;
  if (address === undefined || references === undefined) return [];
  const name = references.nameOf(address.name).replaceAll(/[.+]/g, '\\$&');
  const mention = new RegExp(`(?<![\\w.-])(?:${references.spellingsOf?.(name) ?? name})(?![\\w.-])`, 'g');
  const versionAfter = (start: string) => new RegExp(`${start}(latest|${references.version})(?![\\w-]|\\.\\d)`, 'i');
  const suffix = versionAfter(SUFFIX);
  const field = versionAfter(FIELD);
  return [...text.matchAll(mention)].flatMap(({ index, 0: found }) => {
    const before = text.slice(Math.max(0, index - NEARBY_CHARACTERS), index);
    const after = text.slice(index + found.length, index + found.length + NEARBY_CHARACTERS);
    // Any other path below the name is another secret.
    const version = suffix.exec(after)?.[1] ?? (after.startsWith('/') ? undefined : versionNear(field, before, after));
    if (version === undefined) return [];
    return version === references.newest ? 'latest' : version;
  });
}

/** Searches the same command, or the other fields of the same block. */
function versionNear(field: RegExp, before: string, after: string): string | undefined {
  const linesOf = (text: string) => text.replaceAll(/\\\r?\n/g, ' ').split('\n');
  const [start = '', ...above] = linesOf(before).reverse();
  const [end = '', ...below] = linesOf(after);
  const own = `${start.replace(/^.*\{/, '')} NAME ${end.replace(/\}.*/, '')}`;
  const indent = indentOfField(start);
  const startsItem = (line: string) => /^\s*- /.test(line);
  const block = [own];
  for (const line of indent === undefined ? [] : below) {
    if (indentOfField(line) !== indent || startsItem(line)) break;
    block.push(line);
  }
  for (const line of indent === undefined || startsItem(start) ? [] : above) {
    if (indentOfField(line) !== indent) break;
    block.push(line);
    if (startsItem(line)) break;
  }
  // A neighbor counts only if the version is the field itself, because its value may name another secret.
  const found = block
    .map((line) => field.exec(line))
    .find((match, at) => match && (at === 0 || match.index <= (indent ?? 0) + 1));
  return found?.[1];
}

function indentOfField(line: string): number | undefined {
  return /^(\s*(?:- )?)["']?[\w-]+["']?\s*[:=]/.exec(line)?.[1]?.length;
}
