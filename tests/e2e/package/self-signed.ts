/** Creates certificates for servers in test machines, which have no openssl command. */
import { execFileSync } from 'node:child_process';

/** Returns a new private key and its self-signed certificate as one PEM text. */
export function createSelfSignedPem(): string {
  const words = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=web -keyout - -out -';
  return execFileSync('openssl', words.split(' '), { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}
