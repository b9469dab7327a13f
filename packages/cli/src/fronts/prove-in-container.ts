/** What must hold for a front in a container, beyond what holds for any. */
import { RollcallError } from '@rollcall/core/errors';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { guards } from './front-files.ts';

/** Throws `front_failed`. `isProven`: the server has refused a wrong token. */
export async function proveInContainer(
  plan: FrontPlan,
  { isRunning, isProven }: Readonly<Record<'isRunning' | 'isProven', boolean>>,
): Promise<void> {
  if (guards(plan) && !isProven)
    throw new RollcallError('front_failed', {
      cause:
        'Docker can start the server before its front, so that must not be its only check. The server has not refused a wrong token.',
      hint: 'Repeat the command with a --ready-path at which the running server checks the token.',
    });
  const { findTarget, passesHealthCheck } = await import('@rollcall/agent/internal/compose');
  const target = isRunning ? await findTarget(plan.unit) : undefined;
  if (target !== undefined && !(await passesHealthCheck(target)))
    throw new RollcallError('front_failed', {
      cause: 'The health check of the service fails behind the front.',
      hint: 'Repeat the command with --exempt-path and the path that the check asks for.',
    });
}
