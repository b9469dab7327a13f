/** The setting that narrows the search of processes. */
import { type FlagKind, positive } from './config-kinds.ts';

const processScope: FlagKind<'all' | 'none' | number> = {
  parse: (value) => (value === 'all' || value === 'none' ? value : positive.parse(value)),
  accepts: 'must be all, none or a process id',
  placeholder: 'all|none|pid',
};

export const scanProcessesRow = {
  key: 'scan_processes',
  kind: processScope,
  isLive: true,
  about:
    'Which processes the agent searches for copies of shared tokens. The default is `all`. Use `none`, or a process id for that process and its descendants.',
  example: 'all',
} as const;
