/**
 * Shell scripts that poll a rotation on the hub's host. They ask with curl, because starting `rollcall` every second
 * would use more processor time than the hub does.
 */
import type { RotationStatus } from '@rollcall/protocol';

export type Phase = RotationStatus['rotation']['phase'];

/** Returns a command that prints the status of the secret's latest rotation as JSON. */
export function askRotation(secret: string): string {
  return `curl -sS --unix-socket /run/rollcall/operator.sock http://hub/v1/rotations/${secret}`;
}

/**
 * Returns a script that succeeds if `rollcall rotation status` shows the phase, and then prints the first ten lines of
 * that status. In any other phase, it prints the JSON and fails without starting `rollcall`.
 */
export function requirePhase(secret: string, phase: Phase): string {
  return `json=$(${askRotation(secret)})
    case $json in *'"phase":"${phase}"'*) ;; *) printf '%s\\n' "$json"; exit 1 ;; esac
    rollcall rotation status ${secret} | grep -A9 ': ${phase}'`;
}
