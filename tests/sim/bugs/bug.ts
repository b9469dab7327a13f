/** A deliberate bug: a text replacement in the built code, applied when Node loads the module. */
export interface Bug {
  readonly name: string;
  /** The wrong behavior. */
  readonly description: string;
  /** The built file, relative to `packages/`. */
  readonly file: string;
  /** Must occur exactly once in the file. Whitespace and trailing commas do not count. */
  readonly from: string;
  /** Calls `BUG()` where the behavior differs. `BUG()` counts the call and returns `true`. */
  readonly to: string;
  /** The rule that should catch the bug. Another rule may catch it first. */
  readonly breaks: string;
  /** The scenario to run; `fleet` by default. */
  readonly scenario?: string;
  /** A script of that scenario, for a bug that needs a rare situation. */
  readonly script?: string;
}
