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
  const lead = `Can ${name} accept two tokens at the same time? That lets it accept both the old and the new token during a rotation. If it cannot, press Enter. If it can, type where it reads the second token, in one of these forms:`;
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
  const question = `Does ${page.url} count the requests that use the second token? With such a counter, Rollcall disables an old token only after the counter has stopped rising. If there is none, press Enter. Otherwise, type the name and labels of the metric, as in token_hits_total{kind="secondary"}.`;
  tell(context, ['', ...wrap(question, context.view.width)]);
  const usageMetric = await askUntilValid(
    context,
    'Counter: ',
    'Type a metric name with its labels, or press Enter.',
    (answer) => (NO.test(answer) ? '' : parseMetricSelector(answer) && answer),
  );
  return { secondary, ...(usageMetric !== '' && { usageMetric }) };
}
