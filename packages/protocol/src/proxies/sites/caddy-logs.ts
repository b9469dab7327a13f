/** Caddy logs all headers of a request before any handler can remove one, so each log needs a filter. */
import { dirname } from 'node:path';
import { canonical, importOf } from '../caddy.ts';
import { isAuthorization, type ProxiedService } from '../proxy.ts';
import { type Directive, descendants, type Edit, edit, named } from './site.ts';

/** `undefined` if the log cannot show the token. */
export function filterFor(service: ProxiedService, log: Directive, logsCredentials: boolean): Edit | undefined {
  const { header, queryParameter, directory } = service;
  const fields =
    queryParameter === undefined ? [`request>headers>${canonical(header)}`, 'request>headers'] : ['request>uri'];
  const hides = ({ name, text }: Directive): boolean =>
    [...fields, 'request', 'import'].includes(name) || text === 'output discard';
  const included = named(log, 'include').flatMap(({ args }) => args);
  const hasNoRequests = included.length > 0 && !included.some((name) => /^http(?:$|\.log)/.test(name));
  if (descendants(log).some(hides) || hasNoRequests || (isAuthorization(header) && !logsCredentials)) return undefined;

  const filter = `${fields[0]} ${queryParameter === undefined ? 'delete' : 'regexp [?].* ""'}`;
  const [format] = named(log, 'format');
  if (format?.args[0] === 'filter')
    return edit('among the fields of this filter', named(format, 'fields')[0] ?? format, [filter], false);
  if (format !== undefined) {
    const options = format.children.map(({ text }) => `        ${text}`);
    const wrap = `    ${format.text.replace('format', 'wrap')}`;
    const wrapped = options.length === 0 ? [wrap] : [`${wrap} {`, ...options, '    }'];
    return edit(
      'instead of this format',
      format,
      ['format filter {', ...wrapped, '    fields {', `        ${filter}`, '    }', '}'],
      false,
    );
  }
  // A site's log without settings is the default log.
  if (log.children.length === 0 && log.parent?.name !== '') return undefined;
  return edit('in this log block', log, [importOf(`${dirname(directory)}/caddy-format.conf`)], false);
}

/** The log for the agent gets the requests of all sites, so it hides what any of them hides. */
export function hiddenHeaders(root: Directive): string[] {
  return descendants(root)
    .flatMap(({ name }) => /^request>headers>([A-Za-z0-9-]+)$/.exec(name)?.[1] ?? [])
    .filter((header) => !['User-Agent', 'X-Forwarded-For'].includes(canonical(header)));
}
