import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { expect, it } from 'vitest';
import { assertOnDemand } from './evaluate-on-demand.ts';

const hold = [':80'];
const frontWith = (check: object | undefined): FrontPlan => ({ check }) as FrontPlan;

it.for([
  ['--listen', { listen: hold }, {}],
  ['no port', {}, {}],
  ['a wrapper', { hold }, { wrapperReason: '--to needs one.' }],
  ['a front that is the only check', { hold }, { from: frontWith({ sharesPort: false }) }],
] as const)('refuses --on-demand with %s, and the same command passes without it', ([, options, circumstances]) => {
  expect(() => assertOnDemand({ ...options, onDemand: true }, circumstances)).toThrow(
    expect.objectContaining({ code: 'on_demand_unsupported' }),
  );
  expect(() => assertOnDemand(options, circumstances)).not.toThrow();
});

it.for([undefined, frontWith(undefined), frontWith({ sharesPort: true })])('allows it with --hold after %j', (from) => {
  expect(() => assertOnDemand({ hold, onDemand: true }, { from })).not.toThrow();
});
