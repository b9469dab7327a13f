import { expect, it } from 'vitest';
import type { Participant } from '../../rotation/model/participant.ts';
import { findRoles } from '../../rotation/requirements/plan.ts';
import { signingRules } from './rules.ts';

const fleetWith = (...services: string[]) =>
  [
    { id: 'a/web', kind: 'service', status: 'active', wrapper: {} },
    {
      ...{ id: 'a', kind: 'host', status: 'active', scan: null },
      tokenFiles: [
        { name: 'web', checksTokens: true },
        { name: 'file', programs: services.map((service) => ({ service })) },
      ],
    },
  ] as unknown as Participant[];

it.for([
  [['web'], []],
  [['web', 'worker'], ['a/file']],
  [[], ['a/file']],
] as const)('takes a file of %j for checked only if a front checks for each of them', ([services, unchecked]) => {
  const fleet = fleetWith(...services);
  const evidence = { participants: fleet, callersBehind: [], hasLostCallers: false, acceptances: [] };
  const items = signingRules.findUnverified('accepted', { secret: 'key', excluded: [] }, evidence);
  expect(items.filter(({ code }) => code === 'list_missing').map(({ who }) => who)).toEqual(unchecked);
  expect(findRoles(fleet).assumedSenders).toEqual(unchecked);
});
