/**
 * Lets the loaders run an imported chunk or built-in module at its first use, as `import defer` would. Most imports of a
 * command serve its errors, or other commands of its group.
 */

const IMPORT = /^(?:const|let) (\w+) = require\(("[^"]+")\);$/gm;

/**
 * Passes `require` a function that replaces the variable. A loader can then return a stand-in, and replace it when a member
 * is first read. An import that is used in any other way, such as a class to extend, stays as it is.
 */
export function deferImports(chunk: string): string {
  return chunk.replaceAll(IMPORT, (line, name: string, id: string) => {
    // The declaration itself is one of these.
    const otherUses = chunk.match(new RegExp(`\\b${name}(?![\\w$.])|\\b${name}\\.[\\w$]+ = `, 'g'));
    return otherUses?.length === 1 ? `let ${name} = require(${id}, (loaded) => ${name} = loaded);` : line;
  });
}
