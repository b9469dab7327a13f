/** The scripts of the scenario `dependents`. Together they lose an issuer in every way, and a service in three. */

import type { Choices } from '../scripts/choices.ts';
import type { Script } from '../scripts/script.ts';
import type { Loss } from './scenario.ts';

function losingIssuer(loss: Loss, choices: Choices = {}, events: readonly string[] = []): Script {
  return {
    name: `issuer-${loss}`,
    choices: { loss, isIssued: true, tampers: false, ...choices },
    events: [`the host of an issuer was lost: ${loss}`, ...events],
  };
}

export const dependentScripts: readonly Script[] = [
  losingIssuer('removed', { reason: 'planned', phase: 'accept', successorAfter: 70_000 }, [
    'a rotation waited for a new issuer',
  ]),
  losingIssuer('evicted'),
  losingIssuer('expired'),
  losingIssuer('left', { reason: 'leak', tampers: true }, ['a store was reported after its last repair']),
  {
    name: 'agent-dies',
    choices: {
      loss: 'expired',
      isIssued: false,
      agent: 'ends',
      reason: 'planned',
      phase: 'none',
      successorAfter: 'the rotation',
      tampers: false,
    },
    events: [
      'an agent died while its service lived',
      ...['store', 'service'].flatMap((kind) => [
        `a ${kind} stopped a rotation`,
        `a rotation named the ${kind} that it left behind`,
      ]),
    ],
  },
  {
    name: 'agent-stops',
    choices: {
      loss: 'left',
      isIssued: false,
      agent: 'ends',
      reason: 'leak',
      successorAfter: 'the rotation',
      tampers: false,
    },
    events: ['an agent stopped while its service lived', 'a store was taken over after a rotation (leak)'],
  },
  {
    name: 'agent-lives-on',
    choices: { loss: 'removed', isIssued: false, agent: 'is cut off' },
    events: ['a lost agent kept running beside its successor'],
  },
];
