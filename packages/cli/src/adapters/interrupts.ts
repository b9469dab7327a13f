/** Lets a change finish, or undo itself, although its terminal has closed or someone has pressed Ctrl-C. */

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const;

let isHeld = false;

export function areInterruptsHeld(): boolean {
  return isHeld;
}

export function holdInterrupts(): Disposable {
  const notice = (signal: NodeJS.Signals): void => {
    process.stderr.write('The command exits once its change is complete or undone. Press Ctrl-C again to exit now.\n');
    // A unit may take any time to stop.
    if (signal === 'SIGINT') process.off(signal, notice);
  };
  for (const signal of SIGNALS) process.on(signal, notice);
  isHeld = true;
  return {
    [Symbol.dispose]() {
      for (const signal of SIGNALS) process.off(signal, notice);
      isHeld = false;
    },
  };
}
