/** The scripts of the scenario `fleet`. Together they play every fault, command and attacker. */
import type { Script } from '../scripts/script.ts';
import type { World } from '../world.ts';
import { faultScripts } from './fault-scripts.ts';
import { hostScripts } from './host-scripts.ts';
import { tokenScripts } from './token-scripts.ts';

export const fleetScripts: readonly Script<World>[] = [...hostScripts, ...faultScripts, ...tokenScripts];
