/** Names a position in a text by what stands before it, so that the name survives a new value and moved lines. */

const MAX_LEAD = 2_000;
const BYTE_ORDER_MARK = /^\xef\xbb\xbf/;
const WORD = /-{0,2}[\w.+/-]+/g;
const NAME = /^-{0,2}[A-Za-z_][\w.-]{0,63}$/;
/** Another secret may stand in the same line. It changes, and must not be shown. */
const RANDOM = /^rc[a-z]_|^(?=.{16})(?:(?:.*\d[A-Za-z]){3}|(?:.*[a-z][A-Z]){6})/;
const FILLER = /^(?:export|exec|sudo|root|value|Environment|Bearer|Basic)$/;
const START_OF_URL = /[a-z][a-z\d+.-]{0,30}:\/\/[^\s/@"']*$/i;
/** A setting with earlier items of its list. */
const LIST = /^\W*(?:export )?(\w+)["']?\s*[=:](?:.*,\s*\\?["']?|["'](?:[^\s"']{16,} )+)$/;
/** A setting whose value has further words before the secret: `KEY = decode("`. */
const ASSIGNMENT = /^\s*(?:export |const |let |var )*["'$]?([\w.-]+)["']?(?:=\S*$|\s+=|:\s)/;
/** A line that names the value in the next one. */
const CONTINUED = /^\W*name"?: |(?:\s=|[(\\])\s*$/;
/** An argument without a name may be another password, unless it reads like a name itself. */
const ARGUMENT = /(?<=[A-Za-z]\S{0,64} {1,64})\w[^\s=:]*(?= +[^\s=:]| +$)/g;
const LABEL = /(?:pass|password|passwd|token|secret|key|salt|user|login|authorization)$|^[a-z]+(?:_[a-z]+)+$/i;
const SUBSCRIPT = /\[["']([\w-]+)["']\]/g;
const HEADING = /^\[+([\w. "/:-]{1,64})\]+\s*(?:[#;].*)?$/;
const PARENT = /^[\s"'<-]*([\w.-]{1,64})["']?\s*(?:[:>]|(?::|=>?)?\s*[[{(])\s*(?:#.*)?$/;

/** Such as `DB_PASSWORD`, `X-Token` or `mysqldump -p`. */
export function settingAt(text: string, at: number): string {
  const start = text.slice(Math.max(0, at - MAX_LEAD), at).replace(BYTE_ORDER_MARK, '');
  const [line = '', above = ''] = start.split(/[\r\n]+/).reverse();
  const lead = line
    .replace(START_OF_URL, '')
    .replace(/\$\{\w+:?-$/, '')
    .replaceAll(SUBSCRIPT, '.$1');
  const labels = lead.replaceAll(ARGUMENT, (word) => (LABEL.test(word) ? word : ''));
  const name =
    namesIn(LIST.exec(lead)?.[1] ?? labels).at(-1) ?? namesIn(CONTINUED.test(above) ? above : '').at(-1) ?? 'value';
  const [assigned = name] = namesIn(ASSIGNMENT.exec(lead)?.[1] ?? '');
  if (assigned !== name) return `${assigned} ${name}`;
  if (!name.startsWith('-')) return name;
  const [command = name] = namesIn((lead.split(/[;|&] /).at(-1) ?? '').replaceAll(/\b[A-Z_]+=\S* /g, ''));
  return command === name ? name : `${command} ${name}`;
}

/** The heading above this position, and the keys under which its line is indented. */
export function sectionsAt(text: string, at: number): string[] {
  const [own = '', ...above] = text
    .slice(0, at)
    .replace(BYTE_ORDER_MARK, '')
    .split(/[\r\n]+/)
    .reverse();
  const sections: string[] = [];
  let depth = own.search(/[^\s-]|$/);
  for (const line of above.filter(({ length }) => length < MAX_LEAD)) {
    const heading = HEADING.exec(line.trim())?.[1];
    const indent = line.search(/[^\s-]/);
    if (heading !== undefined && !heading.startsWith('"') && !heading.startsWith(' ')) return [heading, ...sections];
    if (indent < 0 || indent >= depth || /[#;/]/.test(line.charAt(indent))) continue;
    depth = indent;
    sections.unshift(...namesIn(PARENT.exec(line)?.[1] ?? ''));
  }
  return sections;
}

function namesIn(text: string): string[] {
  return (text.match(WORD) ?? [])
    .map((word) => (/^\.?\//.test(word) ? word.slice(word.lastIndexOf('/') + 1) : word))
    .filter((word) => NAME.test(word) && !RANDOM.test(word) && !FILLER.test(word));
}
