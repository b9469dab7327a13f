/** The benchmark `connected`. */
import { runOnSite } from './on-site.ts';

await runOnSite('connected', 'between-restarts.ts', []);
