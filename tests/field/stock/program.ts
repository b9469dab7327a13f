/** A program of the member `stock`, and the ways to ask it which value it uses. */
import type { Host } from '../harness/hosts.ts';
import type { Recorder } from './recorder.ts';

export interface Bench {
  /** It has the recorder and PostgreSQL. */
  readonly control: Host;
  readonly web: Host;
  readonly recorder: Recorder;
}

/** Resolves to whether the program uses `value`. Rejects if it gives no answer. */
export type Question = (bench: Bench, name: string, value: string) => Promise<boolean>;

/** How Rollcall stands before a server. */
export interface Port {
  /** `--listen` or `--hold` with an address, as a script names it. */
  readonly flag: string;
  /** What the program's manual implies. With `--to`, the server gets a wrapper, and otherwise a front. */
  readonly more?: string;
  /** The arguments of `keep-calling` after its log. `$TOKEN_FILE` has the version that callers send. */
  readonly calls?: string;
  /** A script that succeeds if the server answers at a socket that Rollcall must leave alone. */
  readonly otherSocket?: string;
}

export interface Program {
  /** Also that of its secret. */
  readonly name: string;
  readonly packages?: readonly string[];
  /** The unit that must behave as without Rollcall. An application in another program's server has none. */
  readonly unit?: string;
  /** A script that deploys it. `$VALUE` is its secret, and `$RECORDER` the address of `control`. */
  readonly setup: string;
  /** A script that starts it, if enabling `unit` does not. */
  readonly start?: string;
  readonly uses: Question;
  /** Of the secret, if the program takes fewer than 32 characters. */
  readonly length?: number;
  /** A script that its usual client runs, if the program logs in only when it is called. */
  readonly caller?: string;
  /** The secret is the password of this PostgreSQL user, who owns a database of the same name. */
  readonly login?: string;
  readonly port?: Port;
  /** Processes that it starts on demand. */
  readonly transient?: RegExp;
}

/** The program presents its secret to the recorder after `script`. */
export function sends(script: string): Question {
  return async ({ web, recorder }, name, value) => {
    recorder.forget(name);
    await web.run(script);
    return (await recorder.next(name)) === value;
  };
}

/** `script` prints the secret that the program has. */
export function shows(script: string): Question {
  return async ({ web }, _, value) => (await web.run(script)) === value;
}

/** `script` presents `$VALUE` to the program, and prints its reply. */
export function checks(script: string, accepted: RegExp, refused: RegExp): Question {
  return async ({ web }, _, value) => {
    const reply = await web.run(`VALUE='${value}'; ${script} 2>&1 || true`);
    if (!accepted.test(reply) && !refused.test(reply)) throw new Error(`Unexpected reply: ${reply.slice(-300)}`);
    return accepted.test(reply);
  };
}

/** The program must log in again for `script`. PostgreSQL then says whether `value` is the password of that user. */
export function logsIn(database: string, script: string): Question {
  return async ({ control, web }, _, value) => {
    const select = (column: string): Promise<string> =>
      control.run(`cd /; runuser -u postgres -- psql -XAt -c "select distinct ${column} from pg_stat_activity
        where datname = '${database}' and client_addr = '${web.address}'"`);
    await select('pg_terminate_backend(pid, 5000)');
    await web.run(script);
    const login = `PGPASSWORD='${value}' psql -XAtw -h ${control.address} -U '${await select('usename')}' ${database}`;
    const reply = await control.run(`${login} -c "select 'accepted'" 2>&1 || true`);
    if (!/^accepted$|password authentication failed/.test(reply)) throw new Error(`Unexpected reply: ${reply}`);
    return reply === 'accepted';
  };
}
