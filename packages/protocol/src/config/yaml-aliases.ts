/** Resolves the aliases and merge keys of a YAML document in place, so that its readers see only mappings, lists and scalars. */
import { limits } from '@rollcall/core/limits';
import { isAlias, isMap, isNode, isScalar, isSeq, type Node, type Pair, type YAMLMap } from 'yaml';

type Report = (node: Node, problem: string) => void;
type Field = Pair<Node | null, Node | null>;

/** A value counts as this many bytes besides its text, so that empty values are bounded too. */
const VALUE_BYTES = 8;

/**
 * Returns a function that resolves one document. Aliases of all its documents together may add as many bytes as a file may
 * have. An alias becomes the anchor's own node, so an error in it names the line that must change.
 */
export function createAliasResolver(report: Report): (top: Node | null) => void {
  const anchors = new Map<string, { readonly node: Node; readonly bytes: number }>();
  let writtenBytes = 0;
  let addedBytes = 0;

  function resolve(node: Node | null): Node | null {
    if (!isNode(node)) return null;
    if (isAlias(node)) return follow(node.source, node);
    const beforeBytes = writtenBytes + addedBytes;
    writtenBytes += VALUE_BYTES + (isScalar(node) ? (node.source?.length ?? 0) : 0);
    if (isSeq<Node | null>(node)) node.items = node.items.map(resolve);
    if (isMap<Node | null, Node | null>(node)) {
      for (const pair of node.items) [pair.key, pair.value] = [resolve(pair.key), resolve(pair.value)];
      merge(node, report);
    }
    // An anchor is known only after its content, so nothing can contain itself.
    if (node.anchor !== undefined) anchors.set(node.anchor, { node, bytes: writtenBytes + addedBytes - beforeBytes });
    return node;
  }

  function follow(name: string, alias: Node): Node | null {
    if (addedBytes > limits.configFileMaxBytes) return null;
    const anchor = anchors.get(name);
    addedBytes += anchor?.bytes ?? 0;
    if (anchor === undefined)
      report(alias, 'no anchor of this name comes before the alias; quote text that starts with *');
    if (addedBytes > limits.configFileMaxBytes)
      report(alias, `aliases add more than ${limits.configFileMaxBytes} bytes; replace some aliases with their values`);
    return anchor?.node ?? null;
  }

  return (top) => void resolve(top);
}

/** A key of the mapping itself wins over a merged one, and an earlier merged mapping wins over a later one. */
function merge(mapping: YAMLMap<Node | null, Node | null>, report: Report): void {
  const merging = mapping.items.find(({ key }) => isScalar(key) && key.type === 'PLAIN' && key.source === '<<');
  if (merging === undefined || merging.value === null) return;
  mapping.items = mapping.items.filter((pair) => pair !== merging);
  const present = new Set(mapping.items.map(nameOf));
  for (const source of isSeq<Node | null>(merging.value) ? merging.value.items : [merging.value]) {
    if (source !== null && !isMap(source)) report(merging.key ?? mapping, '<< needs a mapping, or a list of mappings');
    for (const pair of isMap<Node | null, Node | null>(source) ? source.items : []) {
      if (!present.has(nameOf(pair))) mapping.items.push(pair);
      present.add(nameOf(pair));
    }
  }
}

function nameOf({ key }: Field): unknown {
  return isScalar(key) ? key.source : key;
}
