/** The routes for rehearsals, policies and the calendar. */

import { isScheduled } from '@rollcall/core/internal/policy';
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import type { Using } from '../../hub.ts';
import { awaitFirstReport } from '../issued-login/steps/await-issuer.ts';
import { showCalendar } from './calendar.ts';
import { changePolicy, showPolicy } from './policies.ts';
import { startRehearsal } from './rehearse.ts';
import { removeSchedule, scheduleRehearsals, scheduleRotations } from './schedules.ts';
import { showRehearsal, showRehearsals } from './show-rehearsals.ts';

export function registerRehearsalRoutes(
  on: OperatorRegister,
  hub: Using<'evidence' | 'keys' | 'replicas' | 'wakeups'>,
): void {
  on(routes.listRehearsals, async () => ({ rehearsals: await showRehearsals(hub, limits.listedRehearsals) }));
  on(routes.showRehearsal, async ({ name }) => showRehearsal(hub, name));
  on(routes.startRehearsal, async ({ body, actor }) => {
    await awaitFirstReport(hub, body.secret);
    return showRehearsal(hub, (await startRehearsal(hub, body, actor)).id);
  });
  on(routes.showPolicy, async ({ name }) => showPolicy(hub, name));
  on(routes.changePolicy, async ({ name, body, actor }) => {
    if (isScheduled(body.set ?? {})) await awaitFirstReport(hub, name);
    await changePolicy(hub, name, body, actor);
    return showPolicy(hub, name);
  });
  on(routes.listSchedules, async () => showCalendar(hub));
  on(routes.scheduleRehearsals, async ({ body, actor }) => {
    await awaitFirstReport(hub, body.secret);
    await scheduleRehearsals(hub, body, actor);
    return showCalendar(hub);
  });
  on(routes.scheduleRotations, async ({ body, actor }) => {
    await awaitFirstReport(hub, body.secret);
    await scheduleRotations(hub, body, actor);
    return showCalendar(hub);
  });
  on(routes.unscheduleRotations, async ({ name, actor }) => {
    await removeSchedule(hub, 'rotation', name, actor);
    return showCalendar(hub);
  });
  on(routes.removeSchedule, async ({ name, actor }) => {
    await removeSchedule(hub, 'rehearsal', name, actor);
    return showCalendar(hub);
  });
}
