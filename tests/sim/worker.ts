/** A process that runs the jobs of its parent. */
import { type Job, startHere } from './runners.ts';

const runner = await startHere();
process.on('message', (job: Job) => {
  void runner.run(job).then((report) => {
    if (process.connected) process.send?.(report);
  });
});
process.on('disconnect', () => process.exit());
process.send?.('ready');
