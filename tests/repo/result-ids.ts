/** Finds the ids of a benchmark's results in its source, because running all benchmarks takes hours. */

/** A string or template that has only the characters of an id outside its placeholders. */
const LITERAL = /(['`])((?:[\w.-]|\$\{[^}]+\})+)\1/g;
const PLACEHOLDER = /\$\{[^}]+\}/;

/**
 * Returns a test of whether a literal with a dot in the source can be that id. A placeholder stands for a number, a word
 * of the source, or another such literal.
 */
export function matchIdsOf(source: string): (id: string) => boolean {
  const words = new Set(source.match(/\w+/g));
  const templates = [...source.matchAll(LITERAL)]
    .map(([, , text = '']) => text.split(PLACEHOLDER))
    .filter((parts) => parts.join('').includes('.'));
  const isLiteral = (text: string): boolean => templates.some((parts) => fits(text, parts));
  const isValue = (text: string): boolean => /^\d+$/.test(text) || words.has(text) || isLiteral(text);
  const fits = (text: string, [fixed = '', ...rest]: readonly string[]): boolean => {
    if (rest.length === 0) return text === fixed;
    if (!text.startsWith(fixed)) return false;
    for (let end = fixed.length + 1; end <= text.length; end += 1)
      if (fits(text.slice(end), rest) && isValue(text.slice(fixed.length, end))) return true;
    return false;
  };
  return isLiteral;
}
