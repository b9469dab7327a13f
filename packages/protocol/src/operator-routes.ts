/** The routes that manage operators. */
import { addOperatorBody, listOperatorsAnswer, operatorToken, removedOperator } from './operators.ts';
import { revocation } from './revocation.ts';
import { get, nothing, post } from './route.ts';

export const operatorRoutes = {
  listOperators: get('operator', '/v1/operators', 'admin', 'List operators and their roles', listOperatorsAnswer),
  addOperator: post('operator', '/v1/operators', 'admin', 'Add an operator', addOperatorBody, operatorToken),
  removeOperator: post(
    'operator',
    '/v1/operators/:name/remove',
    'admin',
    'Remove an operator',
    nothing,
    revocation(removedOperator),
  ),
  rotateOperatorToken: post(
    'operator',
    '/v1/operators/:name/rotate-token',
    'admin',
    'Replace an operator’s token',
    nothing,
    revocation(operatorToken),
  ),
} as const;
