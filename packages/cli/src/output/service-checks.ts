/** Formats the results of `rollcall service`. */
import { printable } from '@rollcall/core/wording';
import type { ServiceCheck } from '../services/evaluate-service.ts';
import { formatLocalInnerTokens } from './inner-tokens.ts';
import { formatFields, indented, type View } from './page.ts';
import type { Cell } from './table.ts';

export function formatCheck(check: ServiceCheck, view: View): string[] {
  const { style } = view;
  const answer = (value: boolean | null): Cell => {
    if (value === null) return { text: 'unknown', paint: style.warn };
    return value ? { text: 'yes', paint: style.good } : { text: 'NO', paint: style.bad };
  };
  const probed: [string, Cell][] = [
    ['accepts the token', answer(check.acceptsToken)],
    ['rejects a wrong token', answer(check.rejectsWrongToken)],
    ['reports its callers', answer(check.reportsCallers)],
  ];
  const place = check.frontOf ? `front of ${check.frontOf}` : (check.url ?? check.path);
  return [
    check.inPlace
      ? `${style.bold(printable(check.path))} (${printable(check.secret)})`
      : `${style.bold(printable(check.name))} (${printable(place)})`,
    ...formatFields(
      [['has the current token file', answer(check.hasToken)], ...(check.url === null ? [] : probed)],
      view,
    ),
    ...(check.problem === null ? [] : indented(`${check.problem.text} ${check.problem.hint}`, view, 2)),
    ...formatLocalInnerTokens([check], view),
    ...check.warnings.flatMap((text) => indented(`Warning: ${text}`, view, 2)),
  ];
}
