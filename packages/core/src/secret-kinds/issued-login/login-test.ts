/** Before it switches, each host tries a new database login from its own address. */
import { type Database, loginOf, systemOf, wantsTls } from './login.ts';
import type { Login } from './login-url.ts';
import type { IssuerOrder } from './order.ts';

/** The name that such a login gives the server. */
export const LOGIN_TEST = 'rollcall-login-test';

/** From weakest to strongest. Only `verified` checks the server's certificate and name. */
const TLS_MODES = ['off', 'preferred', 'required', 'verified'] as const;
type TlsMode = (typeof TLS_MODES)[number];

/** A target has no connection parameters, because those come from the hub and can name files. */
export interface LoginTarget extends Omit<Login, 'parameters' | 'port'> {
  readonly system: Database;
  readonly port: number;
  readonly tls: TlsMode;
}

const ABOUT_SECURITY = /ssl|tls|cert|trust|channel|gss|auth|secur|encrypt|rsa.*file|socket|hostaddr/;
const MODE_NAME = /^(?:use|require)?(?:ssl|tls)(?:mode)?$/;
const MODE_WORDS: Readonly<Record<TlsMode, RegExp>> = {
  off: /^(?:disabled?|false|0|off|no)$/,
  preferred: /^(?:allow|prefer|preferred)$/,
  required: /^(?:required?|skipverify|noverify|trust)$/,
  verified: /^(?:verifyca|verifyfull|verifyidentity|true|1|on|yes)$/,
};

/**
 * `undefined` if hosts test nothing: the value names no database on the network, or asks for a protection that the test
 * cannot give, such as a CA from a file.
 */
export function loginTargetOf(value: string): LoginTarget | undefined {
  const system = systemOf(value);
  const login = system && loginOf(value, system);
  if (system === undefined || login === undefined || !/^[\w.:-]+$/.test(login.host)) return undefined;
  const modes = [...new URLSearchParams(login.parameters)]
    .map(([name, text]) => [simplify(name), simplify(text)] as const)
    .filter(([name]) => ABOUT_SECURITY.test(name))
    .map(([name, text]) => modeOf(name, text));
  if (modes.includes(undefined)) return undefined;
  // A scheme such as rediss:// asks for TLS too.
  if (wantsTls(value) && !modes.includes('required')) modes.push('verified');
  const tls = TLS_MODES.findLast((mode) => modes.includes(mode)) ?? (system === 'redis' ? 'off' : 'preferred');
  const { user, password, host, port, dbname } = login;
  return { system, user, password, host, port: Number(port), dbname, tls };
}

function simplify(text: string): string {
  return text.toLowerCase().replaceAll(/[_-]/g, '');
}

function modeOf(name: string, text: string): TlsMode | undefined {
  if (name === 'sslrootcert' && text === 'system') return 'verified';
  return MODE_NAME.test(name) ? TLS_MODES.find((mode) => MODE_WORDS[mode].test(text)) : undefined;
}

interface SeenLogin {
  readonly version: number;
  readonly userAgent: string;
  readonly open?: number;
}

/** Anyone can choose the name. So after the switch, it hides neither an open connection nor a leaked version. */
export function isNamedTest(
  { version, userAgent, open = 0 }: SeenLogin,
  { phase, versions }: Pick<IssuerOrder, 'phase' | 'versions'>,
): boolean {
  if (userAgent !== LOGIN_TEST) return false;
  if (phase === 'accept' || phase === 'switch') return true;
  return open === 0 && !versions.some((one) => one.version === version && one.isUrgent);
}

/**
 * The version whose logins can only be tests, because no program has it yet. Counters name no program, and are read
 * late, so this includes the first reading after the accept phase.
 */
export function versionUnderTest({ phase, versions }: IssuerOrder, wasAccepting: boolean): number | undefined {
  const isTesting = phase === 'accept' || (wasAccepting && (phase === 'switch' || phase === 'withdrawing'));
  return isTesting ? Math.max(...versions.map(({ version }) => version)) : undefined;
}

/** A whole fleet at once could take all the connections of a database. */
const SPREAD_PER_HOST_MS = 20;
const LONGEST_SPREAD_MS = 120_000;

export function loginTestSpreadMs(hosts: number): number {
  return Math.min(hosts * SPREAD_PER_HOST_MS, LONGEST_SPREAD_MS);
}
