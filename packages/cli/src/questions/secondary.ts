/** Asks an operator whether a server accepts a second token, and whether it counts the requests with that token. */

import { parseSecondary } from '@rollcall/core/internal/managed-files';
import { parseMetricSelector } from '@rollcall/core/internal/metrics-text';
import { findMetricsPages } from '../connect/find/checks/metrics-page.ts';
import type { ServerPort } from '../connect/find/checks/server-ports.ts';
import type { Flags } from '../connect/find/target.ts';
import { wrap } from '../output/page.ts';
import type { Context } from '../verb.ts';
import { askUntilValid, tell } from './ask.ts';

const NO = /^(?:|no?)$/i;

/** Resolves to the flags `--secondary` and `--usage-metric`, as far as the answers give them. */
export async function askForSecondary(context: Context, name: string, ports: readonly ServerPort[]): Promise<Flags> {
  const lead = `Can ${name} accept a second token beside the first? It then rejects no caller in a rotation. If not, press Enter. If so, say where it reads that token:`;
  tell(context, [
    '',
    ...wrap(lead, context.view.width),
    '  /etc/app/token.secondary  a file that contains only the token',
    '  SECONDARY_TOKEN           a variable or setting in the file of the first token',
    '  list:comma                the same setting as a list: comma, space or json',
    '  list:lines                the same line once for each token',
  ]);
  const secondary = await askUntilValid(context, 'Secondary: ', 'Type one of those forms, or press Enter.', (answer) =>
    NO.test(answer) ? '' : parseSecondary(answer) && answer,
  );
  if (secondary === '') return {};
  const [page] = await findMetricsPages(ports);
  if (page === undefined) return { secondary };
  const question = `Does ${page.url} count the requests that use the second token? Rollcall then disables an old token only after that counter has stopped rising. If not, press Enter. If so, type its name and labels, as in token_hits_total{kind="secondary"}.`;
  tell(context, ['', ...wrap(question, context.view.width)]);
  const usageMetric = await askUntilValid(
    context,
    'Counter: ',
    'Type a name with its labels, or press Enter.',
    (answer) => (NO.test(answer) ? '' : parseMetricSelector(answer) && answer),
  );
  return { secondary, ...(usageMetric !== '' && { usageMetric }) };
}
